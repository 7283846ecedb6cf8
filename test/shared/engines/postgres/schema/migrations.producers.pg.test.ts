import { expect, onTestFinished, test } from 'vitest';
import { postgresAdmin } from '../../../../../shared/engines/postgres/admin.ts';
import { postgresOutbox } from '../../../../../shared/engines/postgres/producer.ts';
import type { NewMessage } from '../../../../../shared/message/message.ts';
import { createMigratedDatabase } from '../../../../support/migrated.ts';

test('a login that could read only the ids is told to migrate, and can then tell a repeat', async () => {
  const { pool, url, drop } = await createMigratedDatabase();
  const admin = postgresAdmin.connect({ url }, {}, {});
  const client = await pool.connect();
  const login = `ids_only_${process.pid}`;
  onTestFinished(async () => {
    client.release(true);
    await pool.query(`DROP OWNED BY ${login}; DROP ROLE ${login}`);
    await admin.end();
    await drop();
  });
  await pool.query(`CREATE ROLE ${login}; ${postgresAdmin.grantsSql({}, 'producer', login).join('')}
    REVOKE SELECT (destination, message_type) ON outbox_messages FROM ${login};
    DELETE FROM relaybox_schema_version WHERE version >= 16`);
  await client.query(`SET ROLE ${login}`);
  const placed = { id: crypto.randomUUID(), destination: 'orders', messageType: 'placed', payload: 1 };
  async function add(message: typeof placed) {
    await client.query('BEGIN');
    return await postgresOutbox()
      .add(client, message)
      .finally(() => client.query('COMMIT'));
  }

  expect(await add(placed)).toMatchObject({ added: true });
  await expect(add(placed)).rejects.toThrow('Run "relaybox migrate"');
  await admin.migrate({});
  expect(await add(placed)).toMatchObject({ added: false });
  await expect(add({ ...placed, messageType: 'shipped' })).rejects.toThrow('different for each type');
  await expect(client.query('SELECT payload FROM outbox_messages')).rejects.toThrow('permission denied');
});

test("a producer is told to migrate for a tenant, and can then tell another tenant's id", async () => {
  const { pool, url, drop } = await createMigratedDatabase();
  const admin = postgresAdmin.connect({ url }, {}, {});
  const client = await pool.connect();
  const [login, reader] = [`no_tenant_${process.pid}`, `reader_${process.pid}`];
  onTestFinished(async () => {
    client.release(true);
    await pool.query(`DROP OWNED BY ${login}, ${reader}; DROP ROLE ${login}, ${reader}`);
    await admin.end();
    await drop();
  });
  await pool.query(`CREATE ROLE ${login}; ${postgresAdmin.grantsSql({}, 'producer', login).join('')}
    CREATE ROLE ${reader}; GRANT SELECT (id, message_type) ON outbox_messages TO ${reader};
    ALTER TABLE outbox_messages DROP COLUMN tenant;
    DELETE FROM relaybox_schema_version WHERE version >= 21`);
  await client.query(`SET ROLE ${login}`);
  const placed = { destination: 'orders', messageType: 'placed', payload: 1 };
  const [plain, owned] = [
    { ...placed, id: crypto.randomUUID() },
    { ...placed, id: crypto.randomUUID(), tenant: 'a' },
  ];
  async function add(...messages: NewMessage[]) {
    await client.query('BEGIN');
    return await postgresOutbox()
      .add(client, messages)
      .finally(() => client.query('COMMIT'));
  }

  expect(await add(plain, placed)).toMatchObject([{ added: true }, { added: true }]);
  expect(await add(plain)).toMatchObject([{ added: false }]);
  await expect(add(owned)).rejects.toThrow('cannot store a tenant');
  await expect(add(placed, owned)).rejects.toThrow('cannot store a tenant');

  await admin.migrate({});
  expect(await add(owned)).toMatchObject([{ added: true }]);
  await expect(add({ ...owned, tenant: 'b' })).rejects.toThrow('different for each tenant');

  await pool.query(`REVOKE SELECT (tenant) ON outbox_messages FROM ${login}`);
  expect(await add(plain)).toMatchObject([{ added: false }]);
  await expect(add(owned)).rejects.toThrow('"relaybox grants"');
  await client.query(`SET ROLE ${reader}`);
  await expect(client.query('SELECT tenant FROM outbox_messages')).rejects.toThrow('permission denied');
});
