import { execFile } from 'node:child_process';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { createEmptyDatabase } from '../support/database.ts';
import { appOf, laptop } from '../support/laptop.ts';

const FILES = {
  'app.mjs': appOf(`const relaybox = service({ destinations: { orders: Destination.inbox() } });
    relaybox.addHandler('SendBill', { messageType: 'order.placed', entry: 'bill.ts' });
    relaybox.grantProduce(fn(stack, 'Api', 'api.ts'))`),
  'api.ts': `import { withTransaction } from 'relaybox/postgres/lambda';
    export const handler = ({ send, job, fail }) => withTransaction(async ({ outbox, inbox }) => {
      if (send) await outbox.add({ destination: 'orders', payload: 'secret', ...send });
      if (job) await inbox.add({ source: 'shop', messageType: 'order.placed', payload: 'secret', ...job });
      if (fail) throw new Error('rolled back');
    });`,
  'bill.ts': `import { NotYet } from 'relaybox';
    import { inboxHandler } from 'relaybox/postgres/lambda';
    export const handler = inboxHandler({ messageType: 'order.placed' }, async ({ id }, { tx }) => {
      if (id === 'early') throw new NotYet(3600, { maxTimes: 2 });
      if (id === 'bad') await tx.query('TABLE repaired');
    });`,
};

const shell = (command: string) => promisify(execFile)('bash', ['-c', command]);

async function failAndRequeue(app: Awaited<ReturnType<typeof laptop>>): Promise<string> {
  await app.invoke('Api', '{"job":{"id":"bad","maxRetries":1}}');
  await app.says(
    /SendBill +WARN order.placed bad failed on attempt 1, and runs again in [\d.]+ s: .*repaired/,
  );
  const [, command = ''] = await app.says(
    /bad is Failed after attempt 2: .*\nTo try it again, run:\n +(.*)\n/,
  );
  await app.rows('CREATE TABLE repaired ()');
  await shell(command.replace('npx relaybox', `"${process.execPath}" "${resolve('cli/main.ts')}"`));
  await app.says(/SendBill +order.placed bad handled/);
  return command;
}

test("the terminal tells each message's story, and its requeue command works", async () => {
  const app = await laptop(FILES);
  await app.invoke('Api', '{"job":{"id":"undone"},"send":{"messageType":"undone"},"fail":true}');
  await app.invoke('Api', '{"send":{"messageType":"order.placed"}}');
  const [, id] = await app.says(/Api +order.placed (\S+) added to the outbox for orders\n/);
  for (const step of ['Relay + published to orders', 'Ingest + stored in the inbox', 'SendBill + handled'])
    await app.says(new RegExp(step.replace('+', `+order.placed ${id}`)));

  await app.invoke('Api', '{"job":{"id":"later","delaySeconds":259200},"send":{"messageType":"order.lost"}}');
  await app.says(/Api +order.placed later added to the inbox, and waits 3 d/);
  await app.says(/Ingest +order.lost \S+ stored in the inbox/);
  await app.invoke('Api', '{"job":{"id":"early"}}');
  await app.says(/SendBill +order.placed early waits \d+ min. Not yet \(wait 1 of 2\)/);
  expect(await failAndRequeue(app)).toMatch(/^npx relaybox requeue /);
  expect(app.output.text).not.toMatch(/undone|secret|Ingested|relaybox\.unhandled/);

  // The cycle of an idle minute has no news. The request after it shows that its lines would have come.
  app.output.text = '';
  await app.invoke('Maintain', '{"sweep":true}');
  await app.invoke('Api');
  await app.says(/Api +invoked/);
  expect(app.output.text).not.toContain('Maintain');

  expect(app.at.functions).toContain('RelayboxSendBillFunction');
  for (const name of ['RelayboxSendBillFunction', 'SendBill', 'Bill'])
    expect(await app.invoke(name, '{"sweep":true}')).not.toHaveProperty('message');
  expect((await app.invoke('Nothing')).message).toContain('Choose one of: order.placed, SendBill, Api, ');
  await app.stop();
});

test('the requeue command works without showing the password of --url', async () => {
  const database = await createEmptyDatabase();
  onTestFinished(() => database.drop());
  const app = await laptop(FILES, '--url', database.url);
  expect(await failAndRequeue(app)).not.toContain('postgres:');
  await app.says(/Maintain +requeue changed 1 message/);
  await app.stop();
});
