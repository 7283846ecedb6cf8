import { expect, test } from 'vitest';
import { appOf, laptop } from '../support/laptop.ts';

test("the terminal tells what a producer's calls did, and leads to its mistakes", async () => {
  const app = await laptop({
    'api.ts': `import { withTransaction } from 'relaybox/postgres/lambda';
      import { postgresOutbox } from 'relaybox/postgres';
      export async function handler({ calls, forget }) {
        const work = withTransaction(async (tools) => {
          const boxes = { ...tools, unbound: { add: (message) => postgresOutbox().add(tools.tx, message) } };
          for (const [box, method, argument] of calls) await boxes[box][method](argument);
        });
        if (!forget) await work;
      }`,
    'app.mjs':
      appOf(`const orders = Destination.queue(new cdk.aws_sqs.Queue(stack, 'Orders'), { keyed: false });
      service({ destinations: { orders } }).grantProduce(fn(stack, 'Api', 'api.ts'));
      fn(stack, 'Ungranted', 'api.ts')`),
  });
  const call = (name: string, ...calls: unknown[]) => app.invoke(name, JSON.stringify({ calls }));
  const job = { source: 'shop', id: 'r/1' };
  const add = ['inbox', 'add', { ...job, messageType: 'remindr', payload: 1, delaySeconds: 86_400 }];
  const cancel = ['inbox', 'cancel', job];
  const message = { destination: 'orders', messageType: 'thanks', payload: 'Thanks 🎉' };

  await call('Api', cancel, add, cancel, add);
  await app.says(/r\/1 was not cancelled \(unknown\).*r\/1 added.*r\/1 cancelled.*r\/1 added/s);
  await app.says(/no handler for "remindr"/);

  const key = { messageType: 'remindr', jobKey: 'k' };
  const cancelKey = ['inbox', 'cancel', key];
  await call('Api', cancelKey, ['inbox', 'add', { ...key, payload: 1, delaySeconds: 60 }], cancelKey);
  await app.says(
    /remindr with job key k was not cancelled \(unknown\): no job.*remindr with job key k cancelled/s,
  );

  await call('Api', ['outbox', 'add', { ...message, id: 'order-1' }]);
  await app.says(/MessageRefused.*(?:\n +at .*)*api\.ts:6/);
  await call('Api', ['unbound', 'add', { ...message, id: 'order-2' }]);
  await app.says(/order-2.*(?:\n +at .*)*api\.ts:5/);

  for (const each of [add, cancel, ['outbox', 'add', message]])
    expect(JSON.stringify(await call('Ungranted', each))).toContain('Call grantProduce');
  expect(app.output.text).not.toMatch(/relaybox migrate|"await"/);

  await app.invoke('Api', JSON.stringify({ calls: [['outbox', 'add', message]], forget: true }));
  await app.says(/Put "await" before withTransaction/);
  await app.says(/thanks \S+ published to orders/);
  await app.stop();
});
