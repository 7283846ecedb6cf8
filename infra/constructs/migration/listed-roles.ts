/**
 * Revokes a role that has left `logins.roles`, in CloudFormation's clean-up.
 *
 * The trigger runs too early for that, because the previous functions still use the role. So a custom resource holds the
 * list, and a new list replaces it. CloudFormation deletes the old resource once every function is updated, or the new one
 * once every function is rolled back. That Delete hands its list to the migrate function, which by then has the list in force.
 */
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  CustomResource,
  CustomResourceProvider,
  CustomResourceProviderRuntime,
  FileSystem,
} from 'aws-cdk-lib';
import type * as lambda from 'aws-cdk-lib/aws-lambda';
import { Construct } from 'constructs';
import { LISTED_ROLES } from '../../../shared/core/deploy-step.ts';

/**
 * The migrate function cannot answer CloudFormation itself, because its subnets may have no route to S3. Lambda refuses
 * to invoke a function that has been idle for weeks. That happens only when the stack is deleted, and must not prevent it.
 */
const PROVIDER = `const { createHash } = require('node:crypto');
const { InvokeCommand, LambdaClient } = require('@aws-sdk/client-lambda');
const IDLE_OR_GONE = /^(CodeArtifactUserPending|ResourceConflict|ResourceNotReady|ResourceNotFound)Exception$/;

exports.handler = async ({ RequestType, ResourceProperties: { FunctionArn, Roles } }) => {
  const Payload = JSON.stringify({ formerRoles: Roles });
  if (RequestType !== 'Delete') return { PhysicalResourceId: createHash('sha256').update(Payload).digest('hex') };
  const answer = await new LambdaClient().send(new InvokeCommand({ FunctionName: FunctionArn, Payload })).catch((error) => {
    if (!IDLE_OR_GONE.test(error.name)) throw error;
    console.warn('No role was revoked', error);
  });
  if (answer?.FunctionError) throw new Error(JSON.parse(Buffer.from(answer.Payload).toString()).errorMessage);
};
`;

/** The CDK shares a provider within a stack. A shared one would lose its right to invoke before the last Delete. */
class Provider extends CustomResourceProvider {
  constructor(scope: Construct, codeDirectory: string, migrate: lambda.IFunction) {
    super(scope, 'Provider', {
      codeDirectory,
      runtime: CustomResourceProviderRuntime.NODEJS_26_X,
      description: 'Relaybox: has the migrate function revoke the roles that leave logins.roles',
      policyStatements: [{ Effect: 'Allow', Action: 'lambda:InvokeFunction', Resource: migrate.functionArn }],
    });
  }
}

/** It must exist before the roles are granted, so that a rollback deletes it. */
export class ListedRoles extends Construct {
  constructor(scope: Construct, id: string, migrate: lambda.IFunction, roles: readonly string[]) {
    super(scope, id);
    const folder = FileSystem.mkdtemp('relaybox-roles-');
    writeFileSync(join(folder, 'index.js'), PROVIDER);
    const { serviceToken } = new Provider(this, folder, migrate);
    rmSync(folder, { recursive: true });
    new CustomResource(this, 'Resource', {
      resourceType: LISTED_ROLES,
      serviceToken,
      properties: { FunctionArn: migrate.functionArn, Roles: roles },
    });
  }
}
