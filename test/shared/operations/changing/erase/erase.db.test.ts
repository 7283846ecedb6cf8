import { randomUUID } from 'node:crypto';
import { expect, it } from 'vitest';
import { operate } from '../../../../../shared/operations/operate.ts';
import { inboxRow, limits } from '../../../../support/inbox-rows.ts';
import { recorder } from '../../../../support/recorder.ts';
import { ADDRESS, changedIds, complete, erasing, failed, payload, processed, signed } from './world.ts';

const { db, ask, erase, tablesWith } = await erasing();
const error = `Error: no mailbox for ${ADDRESS}`;
const other = { ...processed, payload: '{"to":"joe@example.com"}' };

it('leaves the address in no table, and the other messages as they are', async () => {
  const ids: string[] = [];
  for (const table of ['inbox', 'outbox', 'archive'] as const) {
    for (const holder of [
      { payload },
      { headers: { to: ADDRESS } },
      { last_error: error },
      { state: 4, last_error: error },
    ])
      ids.push(await db.insert(table, { ...other, ...holder }));
    await db.insert(table, other);
  }
  ids.push(await db.insert('inbox', { ...other, message_type: 'tried' }));
  await db.insert('lanes', { destination: 'orders', last_error: error });
  await db.insert('lanes', { destination: 'mail', last_error: 'It is down' });
  await db.insert('inboxLanes', { consumer: '', message_type: 'tried', last_error: error });
  await db.sql(
    {
      postgres: `UPDATE ${db.tables.inbox} SET attempts = $1 WHERE message_type = 'tried'`,
      sqlserver: `UPDATE ${db.tables.inbox} SET [Attempts] = @p1 WHERE [MessageType] = N'tried'`,
    },
    [JSON.stringify([{ attempt: 1, at: '2026-01-01T00:00:00Z', reason: error }])],
  );
  await db.sql(
    {
      postgres: `UPDATE ${db.tables.inboxLanes} SET throttled_reason = $1`,
      sqlserver: `UPDATE ${db.tables.inboxLanes} SET [ThrottledReason] = @p1`,
    },
    [error],
  );
  const request = { all: true, containing: ' Jane@Example.com\n', reason: `Asked for by ${ADDRESS}` };

  const dry = await erase({ ...request, dryRun: true });
  expect(await tablesWith(ADDRESS)).toEqual(['archive', 'inbox', 'inboxLanes', 'lanes', 'outbox']);
  const answer = await erase(request);

  expect(answer).toMatchObject({ ...complete, erasedLanes: ['inbox tried', 'outbox orders'] });
  expect([changedIds(dry), changedIds(answer)]).toEqual([ids.sort(), ids]);
  expect(await tablesWith(ADDRESS)).toEqual([]);
  expect(await tablesWith('joe@example.com')).toEqual(['archive', 'inbox', 'outbox']);
  expect(await tablesWith('it is down')).toEqual(['lanes']);
  expect(await erase(request)).toMatchObject({ ...complete, changed: [], erasedLanes: [] });
});

it('drops a redelivery of an erased message at both doors, and does not count it as differing', async () => {
  const row = inboxRow({ payload });
  await db.inbox.ingest([row]);
  await db.update('inbox', processed);
  await erase({ containing: ADDRESS });

  expect(await db.inbox.ingest([row])).toEqual([{ added: false, differs: false }]);
  const transaction = await db.inbox.begin(limits);
  const differing: unknown[] = [];
  const added = await db.inbox.add(transaction, [row], { differs: (one) => differing.push(one) });
  await transaction.commit();
  expect([added, differing]).toEqual([[false], []]);
  expect(await tablesWith(ADDRESS)).toEqual([]);
  expect(await db.inbox.ingest([{ ...row, messageType: 'other' }])).toEqual([
    { added: false, differs: true },
  ]);
});

it("keeps the sender's id and source, and a payload that is JSON", async () => {
  const identity = { 'relaybox-id': 'event-1', 'relaybox-source': 'crm' };
  const id = await db.insert('inbox', {
    ...processed,
    source: 'shop',
    headers: { ...identity, to: ADDRESS },
  });
  await erase({ ids: [id] });
  const { messages } = await ask({
    command: 'show',
    source: 'shop',
    externalMessageId: 'event-1',
    payload: true,
  });
  expect(messages).toMatchObject([{ id, payload: '{}', lastError: null, erasedAt: expect.any(String) }]);
  expect(messages[0]?.headers).toEqual(identity);
});

it.for(['inbox', 'outbox'] as const)(
  'lists and traces an erased Discarded message of the %s',
  async (box) => {
    const id = await db.insert(box, failed);
    await ask({ command: 'discard', ids: [id], ...signed, reason: `For ${ADDRESS}` });
    await erase({ ids: [id] });
    const erased = [{ id, lastError: 'Erased', erasedAt: expect.any(String) }];
    expect((await ask({ command: 'list', box, state: 'discarded' })).messages).toMatchObject(erased);
    expect((await ask({ command: 'trace', id })).messages).toMatchObject(erased);
    expect((await ask({ command: 'requeue', ids: [id] })).changed).toEqual([]);
    expect(await tablesWith(ADDRESS)).toEqual([]);
  },
);

it('accounts for each id, and can be repeated', async () => {
  const [done, archived] = [await db.insert('inbox', processed), await db.insert('archive', processed)];
  const left = [await db.insert('outbox', failed), await db.insert('inbox', { payload }), randomUUID()];
  const answer = await erase({ ids: [done, archived, ...left] });
  expect(changedIds(answer)).toEqual([done, archived].sort());
  expect(left.map((id) => answer.refused.find((one) => one.id === id)?.reason)).toEqual([
    expect.stringMatching(/is Failed\. Requeue it/),
    expect.stringMatching(/has not finished/),
    expect.stringMatching(/No such message/),
  ]);
  expect([await db.count('outbox', { payload }), await db.count('inbox', { payload })]).toEqual([1, 1]);
  expect(await erase({ ids: [done, archived] })).toMatchObject({
    ...complete,
    changed: [],
    alreadyErased: 2,
  });
});

it("erases the last error of a message's lane, and of no other, when there is no text to search for", async () => {
  const id = await db.insert('outbox', { ...processed, destination: 'orders' });
  await db.insert('lanes', { destination: 'orders', last_error: error });
  await db.insert('lanes', { destination: 'mail', last_error: 'It is down' });
  expect((await erase({ ids: [id] })).erasedLanes).toEqual(['outbox orders']);
  expect([await tablesWith(ADDRESS), await tablesWith('it is down')]).toEqual([[], ['lanes']]);
});

/** A message that was repaired twice and then finished. Returns its three rows, oldest first. */
async function repairedTwice(box: 'inbox' | 'outbox'): Promise<string[]> {
  let id = await db.insert(box, failed);
  const originals: string[] = [];
  for (const end of [failed, processed]) {
    const [change] = (await ask({ command: 'requeue', ids: [id], payload, ...signed })).changed;
    originals.push(change?.originalId ?? '');
    id = change?.newId ?? id;
    await db.update(box, end, { id });
  }
  return [...originals, id];
}

it.for([0, 1, 2].flatMap((at) => [['inbox', at] as const, ['outbox', at] as const]))(
  'erases every row of a repaired message in the %s, by the id of row %i',
  async ([box, at]) => {
    const ids = await repairedTwice(box);
    expect(changedIds(await erase({ ids: [ids[at]] }))).toEqual(ids.sort());
    expect(await tablesWith(ADDRESS)).toEqual([]);
  },
);

it('reports a repaired message that has not finished when its original is erased, also on a second run', async () => {
  const id = await db.insert('inbox', failed);
  const { changed } = await ask({ command: 'requeue', ids: [id], payload, ...signed });
  for (const _ of [1, 2])
    expect((await erase({ ids: [changed[0]?.originalId] })).refused).toMatchObject([{ id }]);
});

it("follows no link that a sender wrote, in a header or through an error's text", async () => {
  const [victim, , bystander] = await repairedTwice('inbox');
  const last_error = `Error: bad value\nRequeued as ${bystander}`;
  const id = await db.insert('inbox', { ...failed, headers: { 'relaybox-original': victim }, last_error });
  await ask({ command: 'discard', ids: [id], ...signed });
  expect(changedIds(await erase({ ids: [id] }))).toEqual([id]);
});

it('reports the fields that stay, also on a second run, and never quotes them', async () => {
  const holders = [
    { external_message_id: `welcome-${ADDRESS}` },
    { headers: { 'relaybox-id': ADDRESS } },
    { partition_key: ADDRESS },
    { correlation_id: ADDRESS },
    { source: ADDRESS },
    { message_type: ADDRESS },
  ];
  const ids: string[] = [];
  for (const holder of holders) ids.push(await db.insert('inbox', { ...other, ...holder }));
  await db.insert('keys', {
    consumer: '',
    source: 'shop',
    partition_key: ADDRESS,
    head_sequence: 1,
    head_type: 't',
  });
  await ask({ command: 'pause', destination: 'orders', force: true, ...signed, reason: `Ask ${ADDRESS}` });

  for (const erased of [ids.length, 0]) {
    const answer = await erase({ containing: ADDRESS });
    expect(answer.changed).toHaveLength(erased);
    expect(answer.remaining.flatMap(({ id }) => id ?? []).sort()).toEqual(ids.sort());
    expect(answer.remaining.filter(({ id }) => id === null).map(({ reason }) => reason)).toEqual([
      expect.stringContaining('run "relaybox resume --destination orders"'),
      expect.stringContaining('1 row of'),
    ]);
    expect(JSON.stringify(answer)).not.toContain(ADDRESS);
  }
  await ask({ command: 'resume', destination: 'orders', by: 'tester' });
  expect(await tablesWith(ADDRESS)).toEqual(['inbox', 'keys']);
});

it('keeps the text out of the audit line and of errors', async () => {
  const id = await db.insert('inbox', { ...processed, partition_key: ADDRESS });
  const lines: unknown[] = [];
  const logger = { ...recorder().logger, info: (_: string, fields: unknown) => void lines.push(fields) };
  const request = {
    command: 'erase',
    ...signed,
    containing: ADDRESS,
    reason: `For ${ADDRESS.toUpperCase()}`,
  };
  await operate(db.operations, { ...request, partitionKey: ADDRESS }, { logger });
  const refusals = [
    operate(db.operations, request, { logger, readOnly: true }),
    operate(db.operations, { ...request, reason: ADDRESS.repeat(100) }, { logger }),
    operate(db.operations, { ...request, containing: `${ADDRESS}\0` }, { logger }),
  ].map((answer) => answer.then(() => 'accepted', String));
  for (const refusal of await Promise.all(refusals)) expect(refusal).toMatch(/^RequestRefused[^@]*$/);
  expect(lines[0]).toMatchObject({ command: 'erase', by: 'tester', reason: 'For [hidden]', rowIds: [id] });
  expect(JSON.stringify(lines)).not.toMatch(/jane/i);
});

it.for([
  { all: true },
  { all: true, box: 'inbox' },
  { messageType: 't' },
  { all: true, messageType: 't', containing: '' },
  { all: true, messageType: 't', correlationId: '' },
  { containing: ' e ' },
  { containing: ADDRESS, ids: [randomUUID()] },
  { containing: ADDRESS, after: 'abc' },
])('refuses %j', async (request) => {
  await db.insert('inbox', { ...processed, message_type: 't' });
  await expect(erase(request)).rejects.toMatchObject({ code: 'RELAYBOX_REQUEST_REFUSED' });
  expect(await tablesWith(ADDRESS)).toEqual(['inbox']);
});
