import { describe, expect, it } from 'vitest';
import { ConfigurationError, MessageRefused } from '../../../../shared/core/errors.ts';
import { REQUEST_VERSION } from '../../../../shared/engines/common/routines.ts';
import {
  fromKnex,
  fromKysely,
  fromPrisma,
  fromTypeOrm,
} from '../../../../shared/engines/sqlserver/adapters.ts';
import { sqlServerInbox, UNKNOWN_VERSION } from '../../../../shared/engines/sqlserver/inbox/add.ts';
import { sqlServerNames } from '../../../../shared/engines/sqlserver/names.ts';
import { NO_TRANSACTION, sqlServerOutbox } from '../../../../shared/engines/sqlserver/producer.ts';
import { messageId } from '../../../../shared/message/id.ts';
import { errorWith } from '../../../support/errors.ts';
import { procedures } from './columns/schema.ts';

const message = { destination: 'orders', messageType: 'order.placed', payload: { orderId: '1' } };
const text = "SELECT @p1, @p2, @p1, [a@p1?], N'@p2?' -- @p1?";

describe('the inbox on SQL Server', () => {
  const job = { source: 'me', id: 'job', messageType: 'remind', payload: 1 };

  it.each([8144, 8145, UNKNOWN_VERSION])(
    'sends its version, and says to migrate after error %i',
    async (number) => {
      const calls: string[] = [];
      const tx = {
        async query(call: string): Promise<never> {
          calls.push(call);
          throw Object.assign(new Error('Refused'), { number });
        },
      };
      const inbox = sqlServerInbox();
      for (const call of [() => inbox.add(tx, job), () => inbox.cancel(tx, job), () => inbox.get(tx, job)])
        await expect(call()).rejects.toThrow(/from an earlier release.*relaybox migrate/);
      expect(calls).toEqual(
        ['add', 'cancel', 'get'].map((name) => `EXEC [dbo].[relaybox_inbox_${name}] @p1, @version = 4;`),
      );
    },
  );

  it('has procedures that take this version, and refuse a later one with that error', () => {
    const ofInbox = procedures(sqlServerNames()).filter(({ by }) => by.startsWith('relaybox_inbox_'));
    expect(ofInbox).toHaveLength(3);
    for (const { by, text } of ofInbox) {
      const [, version, error] = /IF @version > (\d+) THROW (\d+)/.exec(text) ?? [];
      expect([Number(version), Number(error)], by).toEqual([REQUEST_VERSION, UNKNOWN_VERSION]);
    }
  });

  it('refuses a job for which the procedure reports another type', async () => {
    const tx = { query: async () => ({ rows: [{ outcome: 'otherType' }] }) };
    await expect(sqlServerInbox().add(tx, job)).rejects.toThrow('different for each type');
  });

  it('asks for no status by a name that the procedure would cut short, and keeps its place', async () => {
    const asked: unknown[] = [];
    const tx = {
      async query(_: string, [json]: readonly unknown[] = []) {
        asked.push(...JSON.parse(String(json)));
        return { rows: [{ status: 'null' }, { status: '{"id":"job","state":"running","attempts":1}' }] };
      },
    };
    expect(await sqlServerInbox().get(tx, [{ ...job, id: '😀'.repeat(151) }, job])).toEqual([
      undefined,
      { id: 'job', state: 'running', attempts: 1 },
    ]);
    expect(asked).toEqual([{ n: 0 }, { n: 1, consumer: '', source: 'me', externalMessageId: 'job' }]);
  });

  it('does not cancel by an id that the procedure would cut short', async () => {
    const tx = { query: async () => ({ rows: [{ outcome: 'cancelled' }] }) };
    expect(await sqlServerInbox().cancel(tx, { ...job, id: '😀'.repeat(150) })).toBe('cancelled');
    expect(await sqlServerInbox().cancel(tx, { ...job, id: '😀'.repeat(151) })).toBe('unknown');
  });
});

describe('the outbox on SQL Server', () => {
  it('takes an mssql Transaction, and answers what was added', async () => {
    const { transaction, inputs } = fakeTransaction((rows) => [rows[1]?.id]);
    const outbox = sqlServerOutbox();
    const results = await outbox.add(transaction, [message, { ...message, partitionKey: 'k' }]);
    expect(results.map(({ added }) => added)).toEqual([true, false]);
    expect(inputs.slice(0, 2).map(({ name }) => name)).toEqual(['p1', 'p2']);
    const rows = JSON.parse(String(inputs[0]?.value));
    expect(rows.map(({ place }: { place: number }) => place)).toEqual([0, 1]);
    expect(rows[1]).toMatchObject({ partition_key: 'k', destination: 'orders', delay_ms: null });
  });

  it('sends an id once that is given twice in one call, and the first is the one that is added', async () => {
    const id = '019a0000-0000-7000-8000-00000000000a';
    const { transaction, inputs } = fakeTransaction(() => []);
    const results = await sqlServerOutbox().add(transaction, [
      { ...message, id },
      { ...message, id },
    ]);
    expect(results).toEqual([
      { id, added: true },
      { id, added: false },
    ]);
    expect(JSON.parse(String(inputs[0]?.value))).toHaveLength(1);
  });

  it('skips a repeat, and refuses an id that the table has for another type or destination', async () => {
    const id = messageId('order', 1);
    const stored = { id, destination: message.destination, type: message.messageType };
    const tx = {
      query: async (sql: string) => ({ rows: [sql.includes('INSERT') ? { known: id } : stored] }),
    };
    expect(await sqlServerOutbox().add(tx, { ...message, id })).toEqual({ id, added: false });
    for (const other of [{ messageType: 'order.shipped' }, { destination: 'mail' }])
      await expect(sqlServerOutbox().add(tx, { ...message, id, ...other })).rejects.toThrow(MessageRefused);
  });

  it('locks keys before ids, in the same order whatever the order of the list', async () => {
    const list = [...'abac'].map((partitionKey, n) => ({ ...message, partitionKey, id: messageId(n) }));
    const locks = async (messages: typeof list) => {
      const { transaction, inputs } = fakeTransaction(() => []);
      await sqlServerOutbox({ serializeKeys: true }).add(transaction, messages);
      return String(inputs[1]?.value).match(/.{36}/g) ?? [];
    };
    expect(await locks(list.toReversed())).toEqual(await locks(list));
    expect((await locks(list)).slice(3)).toEqual(list.map(({ id }) => id).sort());
  });

  it('refuses a pool, whose requests share no transaction, and what is no transaction at all', async () => {
    const outbox = sqlServerOutbox();
    const pool = { request: () => fakeRequest([], () => []), connecting: false };
    await expect(outbox.add(pool, message)).rejects.toThrow(/ConnectionPool/);
    await expect(outbox.add({} as never, message)).rejects.toThrow(ConfigurationError);
  });

  it('says that there is no transaction where the server says so', async () => {
    const executor = {
      query: () => Promise.reject(Object.assign(new Error('x'), { number: NO_TRANSACTION })),
    };
    await expect(sqlServerOutbox().add(executor, message)).rejects.toThrow(
      errorWith('RELAYBOX_CONFIGURATION', 'no open transaction'),
    );
  });

  it('refuses what has more code units than its column, though not more characters', async () => {
    const { transaction } = fakeTransaction(() => []);
    const partitionKey = '\u{1F600}'.repeat(150);
    await expect(sqlServerOutbox().add(transaction, { ...message, partitionKey })).rejects.toThrow(
      MessageRefused,
    );
  });
});

describe('adapters to SQL Server', () => {
  it('Kysely gets its own placeholders, outside of quoted text', async () => {
    const asked: { sql: string; parameters: readonly unknown[] }[] = [];
    const trx = {
      isTransaction: true,
      executeQuery: async (query: { sql: string; parameters: readonly unknown[] }) => {
        asked.push(query);
        return { rows: [{ id: '1' }] };
      },
    };
    expect(await fromKysely(trx).query(text, ['a', 'b'])).toEqual({ rows: [{ id: '1' }] });
    expect(asked[0]).toMatchObject({
      sql: "SELECT @1, @2, @1, [a@p1?], N'@p2?' -- @p1?",
      parameters: ['a', 'b'],
    });
    expect(() => fromKysely({ ...trx, isTransaction: false })).toThrow(ConfigurationError);
  });

  it('Knex gets question marks and a value for each', async () => {
    const asked: unknown[][] = [];
    const trx = { isTransaction: true, raw: async (...args: unknown[]) => asked.push(args) && [{ id: '1' }] };
    expect(await fromKnex(trx).query(text, ['a', 'b'])).toEqual({ rows: [{ id: '1' }] });
    expect(asked).toEqual([["SELECT ?, ?, ?, [a@p1\\?], N'@p2\\?' -- @p1\\?", ['a', 'b', 'a']]]);
    expect(() => fromKnex({ raw: trx.raw })).toThrow(ConfigurationError);
  });

  it('Prisma and TypeORM get theirs', async () => {
    const asked: unknown[][] = [];
    const tx = { $queryRawUnsafe: async (...args: unknown[]) => asked.push(args) && [] };
    await fromPrisma(tx).query('SELECT @p1, @p2', ['a', 'b']);
    const runner = {
      isTransactionActive: true,
      query: async (...args: unknown[]) => asked.push(args) && [{ id: '1' }],
    };
    expect(await fromTypeOrm(runner).query('SELECT @p1, @p2', ['a', 'b'])).toEqual({ rows: [{ id: '1' }] });
    expect(asked).toEqual([
      ['SELECT @P1, @P2', 'a', 'b'],
      ['SELECT @0, @1', ['a', 'b']],
    ]);
    expect(() => fromTypeOrm({ query: runner.query })).toThrow(ConfigurationError);
  });
});

interface Input {
  readonly name: string;
  readonly value: unknown;
}

function fakeRequest(inputs: Input[], known: (rows: { id: string }[]) => (string | undefined)[]) {
  return {
    input: (name: string, value: unknown) => inputs.push({ name, value }),
    query: async () => ({
      recordsets: [[{ known: known(JSON.parse(String(inputs[0]?.value))).join('') }]],
    }),
  };
}

function fakeTransaction(known: (rows: { id: string }[]) => (string | undefined)[]) {
  const inputs: Input[] = [];
  const transaction = {
    request: () => fakeRequest(inputs, known),
    commit: async () => undefined,
    rollback: async () => undefined,
  };
  return { transaction, inputs };
}
