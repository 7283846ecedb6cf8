import { afterAll, beforeEach, expect, it } from 'vitest';
import { failedCopies } from '../../../../shared/inbox/sqs/taken-ids.ts';
import type { NewInboxRow } from '../../../../shared/inbox/store/store.ts';
import { engine } from '../../../support/engine/engine.ts';
import { inboxRow } from '../../../support/inbox-rows.ts';

const db = await engine.createDatabase();
beforeEach(() => db.clear());
afterAll(() => db.drop());

const order = (tenant?: string, more = {}) => inboxRow({ externalMessageId: '1', tenant, ...more });

/** Ingest's two writes. */
async function store(...rows: NewInboxRow[]): Promise<void> {
  const results = await db.inbox.ingest(rows);
  const differing = rows.filter((_, index) => results[index].differs);
  await db.inbox.ingest([...(await failedCopies({ store: db.inbox }, differing)).values()]);
}

const stored = async () => (await db.rows('inbox')).map(({ tenant, state }) => `${tenant} ${state}`);

it("a message with another tenant's id is stored as Failed, once for each tenant", async () => {
  await store(order('a'), order('b'));
  for (const tenant of ['A', 'b', 'a', undefined]) await store(order(tenant));
  expect(await stored()).toEqual(['a 0', 'b 3', 'A 3']);
  expect(await db.rows('inbox', { tenant: 'b' })).toMatchObject([
    { last_error: expect.stringContaining('belongs to another tenant'), headers: { 'relaybox-id': '1' } },
  ]);
});

it('an id without a tenant is repeated by any tenant, and each keeps its message of another type', async () => {
  await store(order());
  await store(order('a'), ...['b', 'c'].map((tenant) => order(tenant, { messageType: 'order.paid' })));
  expect(await stored()).toEqual(['null 0', 'b 3', 'c 3']);
});
