import { Stack, Tokenization } from 'aws-cdk-lib';
import type * as lambda from 'aws-cdk-lib/aws-lambda';
import type { IConstruct } from 'constructs';
import { MAX_ENVIRONMENT_BYTES } from '../checks/capacity.ts';
import { sum } from '../checks/finding.ts';
import { environmentBytes } from '../facts/functions.ts';
import { Templates } from '../facts/template.ts';
import { variablesOf } from './environment.ts';

/** Sets a variable that the function can do without, unless the application has set it or Lambda has no room for it. */
export function configureIfRoom(scope: IConstruct, fn: lambda.Function, name: string, value: number): void {
  if (variablesOf(fn)[name] !== undefined) return;
  fn.addEnvironment(name, Tokenization.stringifyNumber(value));
  // The size is known only at synth. A stack is validated before its constructs, so the `limits` check sees the result.
  Stack.of(scope).node.addValidation({
    validate() {
      const variables = new Templates(fn).of(fn)?.read('Environment', 'Variables');
      const resource = fn.node.defaultChild as lambda.CfnFunction;
      if (sum(Object.values(environmentBytes(variables))) >= MAX_ENVIRONMENT_BYTES)
        resource.addPropertyDeletionOverride(`Environment.Variables.${name}`);
      return [];
    },
  });
}
