import { afterAll, expect, test } from 'vitest';
import { Deadline } from '../../../../../shared/core/deadline.ts';
import { untilDeadline } from '../../../../../shared/core/time-limit.ts';
import { connect } from '../../../../../shared/engines/postgres/driver/connections.ts';
import { execute } from '../../../../../shared/engines/postgres/driver/execute.ts';
import { roundedDown, roundedUp } from '../../../../../shared/engines/postgres/driver/rounding.ts';
import { postgresInboxStore } from '../../../../../shared/engines/postgres/inbox/store.ts';
import { closeConnections, inboxHandler } from '../../../../../shared/lambda/postgres/index.ts';
import { lambdaContext } from '../../../../../shared/testing/events.ts';
import { limitsOf } from '../../../../../shared/transaction/transaction.ts';
import { settingsAt } from '../../../../support/engine/tour.ts';
import { inboxRow } from '../../../../support/inbox-rows.ts';
import { createMigratedDatabase } from '../../../../support/migrated.ts';
import { record } from '../statements/record.ts';

const db = await createMigratedDatabase();
const database = connect({ url: `${db.url}?pgbouncer=true` }, { queryTimeoutMs: 900_000 });
const store = postgresInboxStore(database);
afterAll(() => Promise.all([closeConnections(), database.end()]).then(db.drop));

const TIMEOUTS =
  "SELECT setting::int AS ms FROM pg_settings WHERE name IN ('statement_timeout', 'lock_timeout') ORDER BY name DESC";

test('rounding changes a timeout by less than 3.4%, and a rounded one stays as it is', () => {
  for (let ms = 1; ms < 2e9; ms = Math.ceil(ms * 1.01)) {
    const [down, up] = [roundedDown(ms), roundedUp(ms)];
    expect(ms * 0.966 < down && down <= ms && ms <= up && up < ms * 1.034, `${ms} ms`).toBe(true);
    expect(roundedDown(up)).toBe(up);
  }
  expect([roundedDown(0), roundedUp(Infinity)]).toEqual([1, 2 ** 31 - 1]);
});

test('600 messages make fewer than 100 different SET statements, and can raise their isolation level', async () => {
  await store.ingest(Array.from({ length: 600 }, () => inboxRow()));
  const handler = inboxHandler({ messageType: 'order.placed', settings: settingsAt(db.url) }, (_, { tx }) =>
    tx.query('SET TRANSACTION ISOLATION LEVEL REPEATABLE READ'),
  );
  const context = lambdaContext({ timeoutSeconds: 150 });
  const sent = await record((note) =>
    note('handle', async () => expect(await handler({}, context)).toMatchObject({ handled: 600 })),
  );
  const different = new Set(sent.match(/\bSET LOCAL [^;]*/g)).size;
  expect(different).toBeGreaterThan(0);
  expect(different).toBeLessThan(100);
});

test("a request's statement times out in time to report it, and a handler's not before it is asked to stop", async () => {
  for (const [source, ms] of [
    [database, 880_000],
    [store, 900_000],
  ] as const) {
    const transaction = await source.begin(limitsOf(890_000));
    const { rows } = await transaction.tx.query(TIMEOUTS).finally(() => transaction.rollback());
    expect(rows).toEqual([{ ms }, { ms }]);
  }
});

test('behind a pooler, the timeout of a single statement is rounded too', async () => {
  const { rows } = await untilDeadline(Deadline.in(799_000), () => execute(database, { text: TIMEOUTS }));
  expect(rows[0]).toEqual({ ms: 800_000 });
});
