import pg from 'pg';
import { afterAll, expect, test } from 'vitest';
import { notify } from '../../../../../shared/engines/postgres/wakes/notify.ts';
import { startPostgres } from '../../../../../shared/testing/postgres.ts';

const server = await startPostgres({ durable: false, settings: ['max_notify_queue_pages=64'] });
const pool = new pg.Pool({ connectionString: server.url }).on('error', () => undefined);
afterAll(() => pool.end().finally(server.stop));

test('wakes go out again once the session that filled the notification queue has ended', async () => {
  const stuck = await pool.connect();
  await stuck.query('LISTEN other');
  const { rows } = await stuck.query('SELECT pg_backend_pid() AS pid');
  await stuck.query('BEGIN');
  const fill = async () => {
    for (;;) await pool.query("SELECT pg_notify('other', repeat('x', 7000))");
  };
  await expect(fill()).rejects.toMatchObject({ code: '54000' });
  await expect(notify(pool, ['public/outbox'])).rejects.toMatchObject({ code: '54000' });
  stuck.release(true);
  await expect
    .poll(
      async () => (await pool.query('SELECT FROM pg_stat_activity WHERE pid = $1', [rows[0].pid])).rowCount,
    )
    .toBe(0);
  await expect(notify(pool, ['public/outbox'])).resolves.toBeUndefined();
});
