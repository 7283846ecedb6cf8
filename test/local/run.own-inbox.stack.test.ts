import { expect, test } from 'vitest';
import { appOf, laptop } from '../support/laptop.ts';

test("under relaybox local, Destination.inbox() carries a key's messages to their handler in order", async () => {
  const run = await laptop(
    {
      'app.mjs': appOf(`const relaybox = service({ destinations: { orders: Destination.inbox() } });
        relaybox.addProducer('Api', { entry: 'api.mjs', expectedConcurrency: 1 });
        relaybox.addHandler('Placed', { messageType: 'order.placed', entry: 'placed.mjs' })`),
      'api.mjs': `import { withTransaction } from 'relaybox/postgres/lambda';
        const message = (payload) => ({ destination: 'orders', messageType: 'order.placed', partitionKey: 'A1', payload });
        export const handler = () => withTransaction(({ outbox }) => outbox.add([1, 2, 3].map(message)));`,
      'placed.mjs': `import { inboxHandler } from 'relaybox/postgres/lambda';
        export const handler = inboxHandler({ messageType: 'order.placed' }, ({ payload }) => console.log('Step', payload, 'ran'));`,
    },
    '--no-watch',
  );
  await run.invoke('Api');
  await run.says(/Step 3 ran/);
  expect(run.output.text.match(/Step \d ran/g)).toEqual(['Step 1 ran', 'Step 2 ran', 'Step 3 ran']);
  await run.stop();
});
