/** Follows the advice in a Failed message's reason literally, and then checks what the handler got. */
import { afterAll, beforeEach, describe, expect, test } from 'vitest';
import { z } from 'zod';
import { engine } from '../../../support/engine/engine.ts';
import { handlingOn } from '../../../support/engine/handling.ts';
import { operatingOn } from '../../../support/engine/operations.ts';
import { inboxRow } from '../../../support/inbox-rows.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());

const handle = handlingOn(db).handlerOf(db.inbox);
const { ask } = operatingOn(db);

const arrive = (payloads: readonly string[]) =>
  db.inbox.ingest(payloads.map((payload) => inboxRow({ payload })));

async function handled(options: Parameters<typeof handle>[1]): Promise<unknown[]> {
  const seen: unknown[] = [];
  await handle(({ payload }) => void seen.push(payload), { ...options, parallelism: 1 });
  return seen;
}

async function failed(): Promise<{ id: string; reason: string }[]> {
  const rows = await db.rows('inbox', { state: 3 });
  return rows.map(({ id, last_error }) => ({ id: String(id), reason: String(last_error) }));
}

/** A reader in a hurry sets the option that a reason names, unless its sentence has a condition that does not hold. */
function setsRaw(reason: string, { allAreText }: { allAreText: boolean }): boolean {
  const sentence = reason.split('. ').find((each) => each.includes('raw: true'));
  if (sentence === undefined) return false;
  return allAreText || !/\bif all\b/i.test(sentence);
}

describe.each([
  {
    fault: 'is not JSON',
    schema: undefined,
    texts: ['<html>502 Bad Gateway</html>', '<order id="7"/>'],
    values: [{ orderId: 1 }, { orderId: 2 }, { orderId: 3 }],
  },
  { fault: 'reads as a number', schema: z.string(), texts: ['17', '18'], values: ['Ada', 'Bo', 'Cy'] },
])('text that $fault', ({ schema, texts, values }) => {
  test('among healthy payloads gets advice that spoils none of them', async () => {
    const [earlier, repaired, later] = values.map((value) => JSON.stringify(value));
    await arrive([earlier, texts[0]]);
    const before = await handled({ schema });
    const [{ id, reason }] = await failed();

    const raw = setsRaw(reason, { allAreText: false });
    if (reason.includes('Fix its sender'))
      await ask({ command: 'requeue', ids: [id], payload: repaired, by: 'test', reason: 'fixed' });
    await arrive([later]);

    expect([...before, ...(await handled({ schema, raw }))]).toEqual(values);
    expect(await failed()).toEqual([]);
  });

  test('in every payload gets advice that lets the handler read them all', async () => {
    await arrive(texts);
    expect(await handled({ schema })).toEqual([]);
    const messages = await failed();

    const raw = setsRaw(messages[0].reason, { allAreText: true });
    await ask({ command: 'requeue', ids: messages.map(({ id }) => id) });

    expect((await handled({ schema, raw })).sort()).toEqual(texts);
  });
});
