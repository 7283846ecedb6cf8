import pg from 'pg';
import { expect, inject, onTestFinished, test, vi } from 'vitest';
import { inboxHandler } from '../../../../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../../../../shared/testing/index.ts';

test("a wrapper of pg's query gets a statement of tx as one plain object", async () => {
  const box = await testRelaybox({ url: inject('postgresUrl') });
  onTestFinished(() => box.close());
  using query = vi.spyOn(pg.Client.prototype, 'query');
  const handler = inboxHandler({ messageType: 'due' }, (_, { tx }) => tx.query('SELECT $1::int', [7]));
  expect(await box.deliver(handler, 'due', {})).toMatchObject({ outcome: 'processed' });
  const calls = query.mock.calls.filter(([config]) => config.text === 'SELECT $1::int');
  expect(calls).toEqual([[{ text: 'SELECT $1::int', values: [7] }]]);
  expect(Object.getPrototypeOf(calls[0][0])).toBe(Object.prototype);
});
