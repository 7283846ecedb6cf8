import { writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { type App, Duration, aws_lambda as lambda } from 'aws-cdk-lib';
import { expect, test } from 'vitest';
import { handlerCode } from '../../infra/index.ts';
import { part, relayboxIn } from '../support/infra/checked-app.ts';
import { local } from '../support/local.ts';
import { scratchFolder } from '../support/scratch.ts';

test('under relaybox local, inbox.add wakes a handler that cancels a reminder', async () => {
  const folder = scratchFolder();
  const library = JSON.stringify(resolve('shared/lambda/postgres/index.ts'));
  writeFileSync(
    `${folder}/api.ts`,
    `import { withTransaction } from ${library};
    export const handler = () =>
      withTransaction(async ({ outbox, inbox }) => {
        const { id } = await outbox.add({ destination: 'orders', messageType: 'due', payload: 1, delaySeconds: 3600 });
        return await inbox.add({ source: 'bank', id: 'evt_1', messageType: 'paid', payload: id, consumer: 'billing' });
      });`,
  );
  writeFileSync(
    `${folder}/paid.ts`,
    `import { inboxHandler } from ${library};
    export const handler = inboxHandler({ messageType: 'paid' }, async ({ payload }, { outbox }) => {
      console.log('The reminder is', await outbox.cancel(payload));
    });`,
  );
  const parts = part();
  const relaybox = relayboxIn(parts, { inboxes: [] });
  const api = new lambda.Function(parts.stack, 'Api', {
    runtime: lambda.Runtime.NODEJS_24_X,
    handler: 'index.handler',
    code: handlerCode(`${folder}/api.ts`),
    timeout: Duration.seconds(30),
    vpc: parts.vpc,
  });
  relaybox.grantProduce(api);
  // No sweep comes during the test, so only a wake can start the handler.
  const sweepInterval = Duration.minutes(15);
  relaybox.addHandler('Paid', {
    messageType: 'paid',
    consumer: 'billing',
    entry: `${folder}/paid.ts`,
    sweepInterval,
  });
  const { directory } = (parts.stack.node.root as App).synth();

  const run = local(['--app', directory, '--port', '0', '--json'], folder);
  const { http } = JSON.parse((await run.says(/^\{"http".*\}$/m))[0]);
  const invoke = async () => (await fetch(`${http}/invoke/Api`, { method: 'POST' })).json();
  expect([await invoke(), await invoke()]).toEqual([true, false].map((added) => ({ id: 'evt_1', added })));
  expect((await run.says(/The reminder is ([\w-]+)/))[1]).toBe('cancelled');
  await run.says(/Api +due \S+ added to the outbox for orders, and waits 60 min/);
  await run.says(/Paid +\S+ cancelled, and removed from the outbox/);
  await run.says(/Paid +paid evt_1 handled/);
  run.child.kill('SIGINT');
  await run.ended;
});
