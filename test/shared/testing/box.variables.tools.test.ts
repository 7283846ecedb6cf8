import pg from 'pg';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { inboxHandler } from '../../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../../shared/testing/index.ts';
import { watchWarnings } from '../../support/warnings.ts';

const TABLE = 'CREATE TABLE invoices (zone text)';
const handler = inboxHandler({ messageType: 'placed' }, async (_, { tx }) => {
  await tx.query("INSERT INTO invoices VALUES (current_setting('TimeZone'))");
});

afterEach(() => vi.unstubAllEnvs());

async function deliverWith(variables: Record<string, string>, migrations = TABLE) {
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
  const box = await testRelaybox({ migrations });
  onTestFinished(() => box.close());
  expect(await box.deliver(handler, 'placed', {})).toMatchObject({ outcome: 'processed' });
  expect(process.env).toMatchObject(variables);
  return box;
}

test("the variables for a developer's other databases neither stop the embedded one nor cause a warning", async () => {
  const warnings = watchWarnings();
  await deliverWith({
    PGSSLMODE: 'require',
    PGSSLNEGOTIATION: 'direct',
    PGOPTIONS: '-c search_path=sales,"Other\\ one"',
    PGHOST: '/absent',
    PGPORT: '1',
    PGUSER: 'absent',
    PGPASSWORD: 'wrong',
    PGDATABASE: 'absent',
    PGDATA: '/absent',
    PGDATESTYLE: 'German',
    PGCLIENTENCODING: 'WIN1252',
  });
  expect(warnings()).toEqual([]);
});

test("under PGSSLMODE, the application's own client connects with the box's URL", async () => {
  const { url } = await deliverWith({ PGSSLMODE: 'prefer' });
  const client = await new pg.Client(url).connect();
  expect((await client.query('TABLE invoices').finally(() => client.end())).rowCount).toBe(1);
});

test.each(['-c role=analyst', '-c default_transaction_read_only=on'])(
  'the embedded database runs without PGOPTIONS=%s, and says so',
  async (PGOPTIONS) => {
    const warnings = watchWarnings();
    await deliverWith({ PGOPTIONS });
    expect(warnings()).toEqual([expect.stringContaining('ignores PGOPTIONS')]);
  },
);

test('a PGOPTIONS that is meant for the tests still applies', async () => {
  const PGOPTIONS = '-c search_path=app -c TimeZone=Asia/Tokyo';
  const box = await deliverWith({ PGOPTIONS }, `CREATE SCHEMA app; ${TABLE}`);
  expect(await box.query('TABLE app.invoices')).toEqual([{ zone: 'Asia/Tokyo' }]);
  expect(new URL(box.url).search).toBe('');
});

test('a PGOPTIONS that a test sets after the start applies', async () => {
  const box = await testRelaybox({ migrations: TABLE });
  onTestFinished(() => box.close());
  vi.stubEnv('PGOPTIONS', '-c TimeZone=Asia/Tokyo');
  await box.deliver(handler, 'placed', {});
  expect(await box.query('TABLE invoices')).toEqual([{ zone: 'Asia/Tokyo' }]);
});
