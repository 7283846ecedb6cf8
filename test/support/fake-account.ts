import { createHash, createHmac } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';

export const ACCOUNT = '123456789012';
export const KEYS = {
  AWS_ACCESS_KEY_ID: 'test-key-id',
  AWS_SECRET_ACCESS_KEY: 'test-secret-key',
  AWS_SESSION_TOKEN: 'test-session-token',
};

type Answer = readonly [status: number, body: string];

const tags = (fields: Record<string, string>) =>
  Object.entries(fields)
    .map(([name, value]) => `<${name}>${value}</${name}>`)
    .join('');
const refusal = (Code: string, Message: string): Answer => [
  400,
  tags({ ErrorResponse: tags({ Error: tags({ Code, Message }) }) }),
];

/**
 * An account on a loopback port, with just enough of AWS for the CDK to deploy one stack. No emulator can hold a
 * deployment in progress, or fail a deletion. Its functions all fail.
 */
export class FakeAccount {
  endpoint = '';
  readonly calls: { readonly action: string; readonly key: string; readonly stack: string | null }[] = [];
  caller = 'user/a';
  bootstrapped = true;
  stackName = '';
  /** Undefined while there is no stack. */
  status: string | undefined;
  /** The status that a deployment leads to. */
  deployed = 'CREATE_COMPLETE';
  /** The status that each deletion leads to. Later ones succeed. */
  deletions: string[] = [];
  /** How many of the next requests are throttled. */
  throttled = 0;

  static async start(): Promise<FakeAccount> {
    const account = new FakeAccount();
    const server = createServer(async (request, response) => {
      const [status, body] = account.#answer(request, await text(request).catch(() => ''));
      response.writeHead(status).end(body);
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close().closeAllConnections());
    account.endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    return account;
  }

  get actions(): string[] {
    return this.calls.map(({ action }) => action);
  }

  #answer(request: IncomingMessage, body: string): Answer {
    const { authorization = '', 'x-amz-target': target } = request.headers;
    const [, key = '', service = ''] = /Credential=([^/]+)\/\w+\/[\w-]+\/(\w+)/.exec(authorization) ?? [];
    const fields = new URLSearchParams(service === 's3' ? '' : body);
    const action = fields.get('Action') ?? target?.toString().split('.')[1] ?? service;
    this.calls.push({ action, key, stack: fields.get('StackName') });
    if (this.throttled-- > 0) return refusal('Throttling', 'Rate exceeded');
    if (service === 's3')
      return [200, request.method === 'GET' ? '<ListBucketResult></ListBucketResult>' : ''];
    // As AWS does when it refuses a signature, this error repeats the session token.
    if (service === 'lambda') return [403, JSON.stringify({ message: `Refused ${KEYS.AWS_SESSION_TOKEN}` })];
    if (key === KEYS.AWS_ACCESS_KEY_ID && !isSigned(request, body))
      return refusal('SignatureDoesNotMatch', '');
    if (target) return this.#json(`${service} ${action}`);
    const result = this.#query(`${service} ${action}`, fields);
    if (typeof result !== 'string') return result;
    return [200, tags({ [`${action}Response`]: tags({ [`${action}Result`]: result }) })];
  }

  #json(call: string): Answer {
    const ours = [{ Key: 'aws:cloudformation:stack-name', Value: this.stackName }];
    const answers: Record<string, object | false> = {
      'ssm GetParameter': this.bootstrapped && { Parameter: { Value: '99' } },
      'secretsmanager CreateSecret': { ARN: `arn:aws:secretsmanager:us-east-1:${ACCOUNT}:secret:a-123456` },
      'logs DescribeLogGroups': { logGroups: [{ logGroupName: `/aws/lambda/${this.stackName}-Helper` }] },
      'secretsmanager ListSecrets': { SecretList: [{ Name: 'login', Tags: ours }, { Name: 'theirs' }] },
    };
    return answers[call] ? [200, JSON.stringify(answers[call])] : [400, '{"__type":"ParameterNotFound"}'];
  }

  #query(call: string, fields: URLSearchParams): string | Answer {
    const snapshot = (id: string) => tags({ DBSnapshot: tags({ DBSnapshotIdentifier: id }) });
    if (call.startsWith('cloudformation')) return this.#cloudFormation(fields);
    if (call === 'sts GetCallerIdentity')
      return tags({ Account: ACCOUNT, Arn: `arn:aws:iam::${ACCOUNT}:${this.caller}` });
    if (call === 'rds DescribeDBSnapshots' && !fields.has('Marker'))
      return snapshot('theirs') + tags({ Marker: 'more' });
    if (call === 'rds DescribeDBSnapshots') return snapshot(`${this.stackName.toLowerCase()}-final`);
    if (call === 'ec2 DescribeNetworkInterfaces' && fields.get('Filter.1.Value.1') === 'vpc-1')
      return tags({ networkInterfaceId: 'eni-1' });
    // Without its roles, the CDK goes on with the caller's credentials.
    return refusal('AccessDenied', call);
  }

  #cloudFormation(fields: URLSearchParams): string | Answer {
    const [action, name] = [fields.get('Action'), fields.get('StackName') ?? ''];
    if (action === 'CreateChangeSet' && name !== 'CDKToolkit') {
      this.stackName = name;
      this.status = 'REVIEW_IN_PROGRESS';
    }
    const StackId = `arn:aws:cloudformation:eu-west-1:${ACCOUNT}:stack/${this.stackName}/1`;
    const stack = { StackId, StackName: this.stackName };
    if (name !== StackId && (name !== this.stackName || this.status === undefined))
      return refusal('ValidationError', `Stack with id ${name} does not exist`);
    switch (action) {
      case 'DescribeStacks': {
        const output = tags({ OutputKey: 'PlaceOrderFunction', OutputValue: 'place-order' });
        const state = { StackStatus: this.status ?? 'DELETE_COMPLETE', Outputs: tags({ member: output }) };
        return tags({ Stacks: tags({ member: tags({ ...stack, ...state }) }) });
      }
      case 'DescribeStackEvents': {
        const vpc = { ResourceType: 'AWS::EC2::VPC', LogicalResourceId: 'Vpc', PhysicalResourceId: 'vpc-1' };
        const failure = { ResourceStatus: 'DELETE_FAILED', ResourceStatusReason: 'It has dependencies' };
        const event = { ...stack, ...vpc, ...failure, EventId: '1', Timestamp: '2020-01-01T00:00:00Z' };
        return tags({ StackEvents: tags({ member: tags(event) }) });
      }
      case 'DescribeChangeSet': {
        const Changes = tags({ member: tags({ Type: 'Resource' }) });
        return tags({ ...stack, ChangeSetId: 'c', ChangeSetName: 'c', Status: 'CREATE_COMPLETE', Changes });
      }
      case 'ExecuteChangeSet':
        this.status = this.deployed;
        return '';
      case 'DeleteStack':
        if (this.status === 'UPDATE_IN_PROGRESS')
          return refusal('ValidationError', 'It cannot be deleted now');
        this.status = this.deletions.shift();
        return '';
      default:
        return tags({ ...stack, Id: 'c' });
    }
  }
}

/** Signature Version 4, for a request to the path `/`. */
function isSigned({ headers, method }: IncomingMessage, body: string): boolean {
  const parts = /Credential=[^/]+\/(\S+), SignedHeaders=(\S+), Signature=(\w+)/.exec(
    headers.authorization ?? '',
  );
  const [, scope = '', names = '', signature] = parts ?? [];
  const hash = (data: string) => createHash('sha256').update(data).digest('hex');
  const signed = names.split(';').map((name) => `${name}:${headers[name]}`);
  const canonical = [method, '/', '', ...signed, '', names, hash(body)].join('\n');
  const toSign = ['AWS4-HMAC-SHA256', headers['x-amz-date'], scope, hash(canonical)].join('\n');
  let key: Buffer = Buffer.from(`AWS4${KEYS.AWS_SECRET_ACCESS_KEY}`);
  for (const part of [...scope.split('/'), toSign]) key = createHmac('sha256', key).update(part).digest();
  return key.toString('hex') === signature;
}
