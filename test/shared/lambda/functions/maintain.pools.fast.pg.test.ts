import { expect, onTestFinished, test } from 'vitest';
import { postgresAdmin } from '../../../../shared/engines/postgres/admin.ts';
import { maintainFor } from '../../../../shared/lambda/functions/maintain.ts';
import { closeConnections, closeIdleConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../../shared/lambda/settings/environment.ts';
import { stopClock } from '../../../support/clock.ts';
import { createMigratedDatabase } from '../../../support/migrated.ts';
import { LONG_MS } from '../../../support/patience.ts';

test('maintenance records its history and its causes after another part of the host has closed its pool', async () => {
  const db = await createMigratedDatabase();
  onTestFinished(() => closeConnections().then(db.drop));
  stopClock();
  const settings = { ...readSettings({ RELAYBOX_DATABASE_URL: db.url }), lateSeconds: 300 };
  const maintain = maintainFor(postgresAdmin)({ settings });
  const { traffic, lanes } = db.tables;
  async function writtenByCycle(): Promise<unknown> {
    await db.pool.query(`TRUNCATE ${traffic}, ${lanes}`);
    await maintain({ sweep: true }, { awsRequestId: 'test', getRemainingTimeInMillis: () => LONG_MS });
    const { rows } = await db.pool.query(`SELECT EXISTS (SELECT FROM ${traffic}) AS history,
      EXISTS (SELECT FROM ${lanes} WHERE last_error LIKE '%subjects%') AS causes`);
    return rows[0];
  }

  expect(await writtenByCycle()).toEqual({ history: true, causes: true });
  await closeIdleConnections();
  expect(await writtenByCycle()).toEqual({ history: true, causes: true });
});
