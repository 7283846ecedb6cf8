import { App, Stack } from 'aws-cdk-lib';
import { Secret } from 'aws-cdk-lib/aws-secretsmanager';
import { checkDeployment, entry } from '../../../infra/checks/index.ts';
import { deploymentFacts } from '../../../infra/facts/index.ts';
import { Database, Relaybox, type RelayboxProps, type SecretDatabaseOptions } from '../../../infra/index.ts';

export const env = { account: '111111111111', region: 'eu-west-1' };

export const newStack = () => new Stack(new App(), 'App', { env });

export function databaseIn(stack: Stack, options: Partial<SecretDatabaseOptions> = {}): Database {
  const secret = Secret.fromSecretNameV2(stack, 'Db', 'db');
  return Database.fromSecret(secret, {
    databaseName: 'app',
    hostname: 'db',
    maxConnections: 5000,
    ...options,
  });
}

/** Builds an app and returns its findings as printed, passes included. It stops before the costly writing of templates. */
export function findings(
  build: (stack: Stack) => Partial<RelayboxProps>,
  then: (relaybox: Relaybox, stack: Stack) => unknown = () => {},
): string[] {
  const stack = newStack();
  const given = build(stack);
  const props = { source: 'orders', database: given.database ?? databaseIn(stack), logins: false, ...given };
  const relaybox = new Relaybox(stack, 'Relaybox', props);
  then(relaybox, stack);
  let found: string[] | undefined;
  stack.node.addValidation({
    validate() {
      found = checkDeployment(deploymentFacts(relaybox, props)).map((each) => entry(each).trim());
      return ['Stopped after the checks'];
    },
  });
  try {
    (stack.node.root as App).synth();
  } catch (error) {
    if (found === undefined) throw error;
  }
  return found ?? [];
}

/** The worst answer among the findings whose first line contains this text. */
export function answerOn(found: readonly string[], about: string): string | undefined {
  const matching = found.filter((each) => each.split('\n')[0]?.includes(about));
  return ['FAIL', 'UNKNOWN', 'WARNING', 'PASS'].find((answer) =>
    matching.some((each) => each.startsWith(answer)),
  );
}
