import { App, Stack, type StackProps, Stage, aws_sqs as sqs } from 'aws-cdk-lib';
import type { Construct } from 'constructs';
import { Destination, Relaybox, type RelayboxProps } from '../../../infra/index.ts';
import { databaseIn, env } from './findings.ts';

export type Build = (stack: Stack) => Partial<RelayboxProps>;

/** A stack with one service, whose destination is `events`. By default, all services use the same tables. */
export function service(
  scope: Construct,
  name: string,
  build: Build = () => ({}),
  props: StackProps = Stage.isStage(scope) && scope.account ? {} : { env },
): Relaybox {
  const stack = new Stack(scope, name, props);
  const given = build(stack);
  return new Relaybox(stack, 'Relaybox', {
    source: name.toLowerCase(),
    destinations: { events: Destination.queue(new sqs.Queue(stack, 'Out'), { keyed: false }) },
    monitoring: { enabled: false },
    database: given.database ?? databaseIn(stack),
    logins: false,
    ...given,
  });
}

/** Synthesises an app, and returns the problems that one check reports in any of its stages. */
export function problemsOf(check: string, build: (app: App) => unknown): string[] {
  const app = new App();
  build(app);
  return app
    .synth()
    .stacksRecursively.flatMap(({ messages }) => messages)
    .flatMap(({ entry }) => String(entry.data).split(/\n {2}(?=[A-Z]+ )/))
    .filter((finding) => new RegExp(`^(WARNING|UNKNOWN) ${check} `).test(finding))
    .map((finding) => finding.replace(/ \[ack: .*/, ''));
}

/** Synthesises an app, and returns the findings with which one check stops the synth. */
export function failuresOf(check: string, build: (app: App) => unknown): string[] {
  const app = new App();
  build(app);
  try {
    app.synth();
    return [];
  } catch (error) {
    const found = String(error).match(new RegExp(`FAIL ${check} .*\\n.*\\n.*`, 'g'));
    if (found === null) throw error;
    return found;
  }
}
