/** A custom resource that adds a rule between two security groups to the emulator's EC2. It never removes one. */
import type { CloudFormationCustomResourceEvent as Event } from 'aws-lambda';

export async function handler(event: Event): Promise<void> {
  const { StackId, RequestId, LogicalResourceId } = event;
  const ids = { StackId, RequestId, LogicalResourceId, PhysicalResourceId: LogicalResourceId };
  let result: object = { Status: 'SUCCESS' };
  try {
    if (event.RequestType !== 'Delete') await authorize(event);
  } catch (error) {
    result = { Status: 'FAILED', Reason: String(error) };
  }
  await fetch(event.ResponseURL, { method: 'PUT', body: JSON.stringify({ ...ids, ...result }) });
}

async function authorize({ ResourceType, ResourceProperties: rule }: Event): Promise<void> {
  const body = new URLSearchParams({
    Action: ResourceType.replace('Custom::', 'Authorize'),
    Version: '2016-11-15',
    GroupId: rule['GroupId'],
    'IpPermissions.1.IpProtocol': rule['IpProtocol'],
    'IpPermissions.1.FromPort': rule['FromPort'],
    'IpPermissions.1.ToPort': rule['ToPort'],
    'IpPermissions.1.Groups.1.GroupId': rule['SourceSecurityGroupId'] ?? rule['DestinationSecurityGroupId'],
  });
  const response = await fetch(process.env['AWS_ENDPOINT_URL'] ?? '', { method: 'POST', body });
  if (!response.ok) throw new Error(await response.text());
}
