import { writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { type App, Duration, aws_lambda as lambda, aws_sqs as sqs } from 'aws-cdk-lib';
import { expect, test } from 'vitest';
import { Destination, handlerCode } from '../../infra/index.ts';
import { part, relayboxIn } from '../support/infra/checked-app.ts';
import { local } from '../support/local.ts';
import { scratchFolder } from '../support/scratch.ts';

test('relaybox local shows a missing grantProduce and an unhandled type', async () => {
  const folder = scratchFolder();
  writeFileSync(
    `${folder}/api.ts`,
    `import { withTransaction } from ${JSON.stringify(resolve('shared/lambda/postgres/index.ts'))};
    export const handler = async (fields) => {
      await withTransaction(({ outbox }) => outbox.add({ messageType: 'due', payload: 1, ...fields }));
      await withTransaction(({ inbox }) => inbox.add({ source: 'jobs', id: '1', messageType: 'order.plaecd', payload: 1 }));
      process.emitWarning('The end');
      return 'added';
    };`,
  );
  const parts = part();
  const producer = (id: string) =>
    new lambda.Function(parts.stack, id, {
      runtime: lambda.Runtime.NODEJS_24_X,
      handler: 'index.handler',
      code: handlerCode(`${folder}/api.ts`),
      timeout: Duration.seconds(30),
      vpc: parts.vpc,
    });
  const orders = Destination.queue(new sqs.Queue(parts.stack, 'Orders'), { keyed: false });
  const relaybox = relayboxIn(parts, { inboxes: [], destinations: { orders } });
  relaybox.grantProduce(producer('Granted'));
  // A handler of another consumer does not get the messages.
  relaybox.addHandler('Points', {
    messageType: 'order.plaecd',
    consumer: 'points',
    entry: `${folder}/api.ts`,
  });
  producer('Forgotten');
  const { directory } = (parts.stack.node.root as App).synth();

  const run = local(['--app', directory, '--port', '0', '--json'], folder);
  const { http } = JSON.parse((await run.says(/^\{"http".*\}$/m))[0]);
  const invoke = async (name: string) =>
    (await fetch(`${http}/invoke/${name}`, { method: 'POST', body: '{"destination":"orders"}' })).json();
  expect(await invoke('Granted')).toBe('added');
  await run.says(/Granted .*The end/);
  expect(run.output.text).not.toMatch(/Granted .*RelayboxWarning/);
  expect(await invoke('Forgotten')).toEqual({ message: expect.stringContaining('Call grantProduce for it') });
  await run.says(/no handler for "order.plaecd"/);
  run.child.kill('SIGINT');
  await run.ended;
});
