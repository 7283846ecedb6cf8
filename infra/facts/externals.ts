import { Stack } from 'aws-cdk-lib';
import type { IConstruct } from 'constructs';
import type { FunctionFacts } from '../checks/facts.ts';
import { External } from '../constructs/external-function.ts';
import { environmentBytes } from './functions.ts';

export function externalsOf(relaybox: IConstruct): External[] {
  return relaybox.node.children.filter((child) => child instanceof External);
}

/** Of a function that another tool deploys, we know only what was declared, and the variables that we give it. */
export function externalFacts(external: External): FunctionFacts {
  const { kind, maxConcurrency, connections } = external.props;
  return {
    id: external.node.path,
    role: kind,
    external: true,
    maxConcurrency,
    connections,
    environmentBytes: environmentBytes(Stack.of(external).resolve(external.environment)),
    lease: { kind: 'none' },
    timeoutSeconds: undefined,
    reservedConcurrency: undefined,
    asyncRetryAttempts: undefined,
    asyncMaxEventAgeSeconds: undefined,
  };
}
