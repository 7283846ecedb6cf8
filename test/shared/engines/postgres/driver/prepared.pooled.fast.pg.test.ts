/** A real session behind a proxy that logs in as PgBouncer does. `test/deploy/kept-plans.test.ts` has the real pooler. */
import { afterAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import { execute } from '../../../../../shared/engines/postgres/driver/execute.ts';
import { statementName } from '../../../../../shared/engines/postgres/driver/prepared.ts';
import { stopClock } from '../../../../support/clock.ts';
import { createDatabase } from '../../../../support/database.ts';
import { limits } from '../../../../support/inbox-rows.ts';
import { LONG_MS } from '../../../../support/patience.ts';
import { tcpProxy, withFalseProcessId } from '../../../../support/tcp-proxy.ts';

const database = await createDatabase();
afterAll(() => database.drop());
beforeEach(async () => {
  stopClock();
  await database.pool.query('DROP TABLE IF EXISTS things; CREATE TABLE things (id int, name varchar(10))');
});

const ADD = 'INSERT INTO public.things (id) VALUES ($1) RETURNING name';
const add = (id: unknown) => ({ text: ADD, values: [id], prepared: true, writes: true });
const ids = async () => (await database.pool.query('TABLE things ORDER BY id')).rows.map(({ id }) => id);

function packet(type: string, ...fields: string[]): Buffer {
  const bytes = Buffer.from(`${type}0000${fields.join('\0')}\0`);
  bytes.writeInt32BE(bytes.length - 1, 1);
  return bytes;
}

const announcement = (mode: string, room: unknown): Buffer[] => [
  packet('S', 'pgbouncer.pool_mode', mode),
  packet('S', 'pgbouncer.max_prepared_statements', String(room)),
];

const errorOf = (code: string, message: string, ...fields: string[]): Buffer =>
  Buffer.concat([
    packet('E', 'SERROR', `C${code}`, `M${message}`, ...fields, ''),
    Buffer.from('Z\0\0\0\x05I'),
  ]);

/** Replaces the next request that `matches`, and its answer. The server only gets a Sync. */
interface Fault {
  readonly matches: RegExp;
  readonly answer: Buffer;
}

const NAME = /relaybox_[0-9a-f]{16}_0/;
const SYNC = Buffer.from('S\0\0\0\x04');

async function behindPooler(announces = announcement('transaction', 200), trustedMs = LONG_MS) {
  const pooler = {
    announces,
    faults: [] as Fault[],
    requests: [] as string[],
    rename: (text: string) => text,
  };
  let fault: Fault | undefined;
  function answer(bytes: Buffer): Buffer {
    if (fault) return fault.answer;
    const at = bytes.indexOf('K\0\0\0\x0c');
    if (at < 0) return bytes;
    return Buffer.concat([
      bytes.subarray(0, at),
      ...pooler.announces,
      withFalseProcessId(bytes.subarray(at)),
    ]);
  }
  function request(bytes: Buffer): Buffer {
    const text = bytes.toString('latin1');
    pooler.requests.push(text);
    fault = pooler.faults[0]?.matches.test(text) ? pooler.faults.shift() : undefined;
    return fault ? SYNC : Buffer.from(pooler.rename(text), 'latin1');
  }
  const proxy = await tcpProxy(database.url, answer, request);
  const pool = connect({ url: proxy.url }, { max: 1, connectTimeoutMs: LONG_MS, trustedMs });
  onTestFinished(() => pool.end().finally(() => proxy.close()));
  /** The texts that the pool's current session has prepared. */
  const kept = async () =>
    (await pool.query('SELECT statement FROM pg_prepared_statements')).rows.map((row) => row['statement']);
  return { pooler, pool, kept };
}

it('a frequent statement is sent once where the login announces room, and its settings stay local', async () => {
  const { pooler, pool, kept } = await behindPooler(announcement('transaction', 100));
  for (const id of [1, 2, 3]) await execute(pool, add(id));
  expect(pooler.requests.filter((request) => request.includes(ADD))).toHaveLength(1);
  expect(await kept()).toEqual([ADD]);
  expect(pooler.requests.join()).not.toMatch(/set_config|SET (?!LOCAL)/);
});

it.each([
  ['nothing', []],
  ['that the setting is off', announcement('transaction', 0)],
  ['too little room', announcement('transaction', 99)],
  ['no number', announcement('transaction', 'many')],
  ['session mode', announcement('session', 200)],
  ['only its mode', announcement('transaction', 200).slice(0, 1)],
  ['only its room', announcement('transaction', 200).slice(1)],
  ['room, and none for the pooler behind it', [0, 200].flatMap((room) => announcement('transaction', room))],
])('a pooler that announces %s gets no name', async (_, announces) => {
  const { pooler, pool } = await behindPooler(announces);
  await execute(pool, add(1));
  expect(pooler.requests.join()).not.toMatch(NAME);
});

it('each connection goes by its own login', async () => {
  const { pooler, pool, kept } = await behindPooler();
  const counts = [];
  for (const room of [200, 0, 200]) {
    pooler.announces = announcement('transaction', room);
    await execute(pool, add(1));
    counts.push((await kept()).length);
    (await pool.connect()).release(true);
  }
  expect(counts).toEqual([1, 0, 1]);
});

it("a rare statement, the application's SQL and a statement in a transaction get no name", async () => {
  const { pooler, pool } = await behindPooler();
  await execute(pool, { ...add(1), prepared: false });
  await pool.query(ADD, [2]);
  const transaction = await pool.begin(limits);
  await execute(transaction.executor, add(3));
  await transaction.commit();
  expect(await ids()).toEqual([1, 2, 3]);
  expect(pooler.requests.join()).not.toMatch(NAME);
});

/** With this setting, the server's errors have a context, as those of a trigger do. */
const LOG_VALUES = 'SET log_parameter_max_length_on_error = 64';

it.each([
  'DEALLOCATE ALL',
  'ALTER TABLE things ALTER name TYPE text',
  'ALTER TABLE things ALTER id TYPE jsonb USING to_jsonb(id)',
  `${LOG_VALUES}; ALTER TABLE things ALTER name TYPE text`,
  `${LOG_VALUES}; ALTER TABLE things ALTER id TYPE jsonb USING to_jsonb(id)`,
])('a statement runs once, and the pool stops naming, after: %s', async (change) => {
  const { pool, kept } = await behindPooler();
  await execute(pool, add(1));
  expect(await kept()).toEqual([ADD]);
  await pool.query(change);
  for (const id of [2, 3]) await execute(pool, add(id));
  expect(await ids()).toEqual([1, 2, 3]);
  expect(await kept()).toEqual([]);
});

it.each([
  ['08P01', 'prepared statement did not exist', []],
  ['08P01', 'prepared statement name is already in use', []],
  ['08P01', 'bind message supplies 1 parameters', ['Rexec_bind_message']],
  ['42P05', 'prepared statement "PGBOUNCER_1" already exists', []],
])('a refused name leaves the retry for a dead connection: %s, %s', async (code, message, fields) => {
  const refused = { matches: NAME, answer: errorOf(code, message, ...fields) };
  const dead = { matches: /INSERT/, answer: errorOf('57P01', 'terminating connection') };
  for (const faults of [
    [refused, dead],
    [dead, refused],
  ]) {
    const { pooler, pool, kept } = await behindPooler();
    pooler.faults = faults;
    await execute(pool, add(1));
    expect(pooler.faults).toEqual([]);
    expect(await kept()).toEqual([]);
  }
  expect(await ids()).toEqual([1, 1]);
});

it.each([
  ['08P01', 'server conn crashed?', []],
  ['55P03', 'canceling statement due to lock timeout', []],
  ['26000', "a trigger's own error", ['WPL/pgSQL function audit() line 1']],
])('another error repeats nothing, and leaves naming on: %s, %s', async (code, message, fields) => {
  const { pooler, pool, kept } = await behindPooler();
  pooler.faults = [{ matches: NAME, answer: errorOf(code, message, ...fields) }];
  await expect(execute(pool, add(1))).rejects.toMatchObject({ code });
  await execute(pool, add(2));
  expect(await ids()).toEqual([2]);
  expect(await kept()).toEqual([ADD]);
});

it.each([
  ['the same parameters', 'DELETE FROM public.things WHERE id < $1 RETURNING name', 0],
  ['a parameter of another type', 'DELETE FROM public.things WHERE now() < $1 RETURNING name', '2000-01-01'],
])('a name that leads to another statement with %s does not run that one', async (_, text, value) => {
  const { pooler, pool } = await behindPooler();
  await execute(pool, add(1));
  await execute(pool, { ...add(value), text });
  pooler.rename = (request) => request.replaceAll(statementName(ADD), statementName(text));
  await execute(pool, add(2));
  pooler.requests = [];
  await execute(pool, add(3));
  expect(await ids()).toEqual([1, 2, 3]);
  expect(pooler.requests.join()).not.toMatch(NAME);
});

it('a value that is really bad fails, and leaves naming on', async () => {
  const { pooler, pool } = await behindPooler();
  await expect(execute(pool, add('one'))).rejects.toMatchObject({ code: '22P02' });
  pooler.requests = [];
  await execute(pool, add(2));
  expect(pooler.requests.join()).toMatch(NAME);
});

it('the ping of an idle connection touches no table', async () => {
  const { pooler, pool } = await behindPooler(undefined, -1);
  await execute(pool, add(1));
  pooler.requests = [];
  await execute(pool, add(2));
  expect(pooler.requests[0]).toBe(packet('Q', 'SELECT 1').toString('latin1'));
});
