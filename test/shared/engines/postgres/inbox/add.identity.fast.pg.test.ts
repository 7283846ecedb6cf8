import { createHash } from 'node:crypto';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { postgresInbox } from '../../../../../shared/engines/postgres/index.ts';
import { createMigratedDatabase } from '../../../../support/migrated.ts';

const { pool, drop } = await createMigratedDatabase();
afterAll(drop);

/** Characters of four bytes, in an order that does not compress. */
function scattered(length: number): string {
  const pointAt = (at: number) => createHash('sha256').update(`${at}`).digest().readUInt16BE();
  return String.fromCodePoint(...Array.from({ length }, (_, at) => 0x20000 + pointAt(at)));
}

it('refuses an identity that is too wide for its index, and stores a wide one that compresses', async () => {
  const client = await pool.connect();
  onTestFinished(() => client.release(true));
  const add = (text: (length: number) => string) =>
    postgresInbox().add(client, {
      id: text(300),
      source: text(200),
      consumer: text(200),
      messageType: 't',
      payload: 1,
    });
  await client.query('BEGIN');
  await expect(add(scattered)).rejects.toMatchObject({ code: 'RELAYBOX_MESSAGE_REFUSED', field: 'id' });
  expect(await add((length) => '😀'.repeat(length))).toMatchObject({ added: true });
});
