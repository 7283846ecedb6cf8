import { setTimeout as sleep } from 'node:timers/promises';
import { sqlServerInbox } from '../../../shared/engines/sqlserver/inbox/add.ts';
import { migrate } from '../../../shared/engines/sqlserver/schema/migrate.ts';
import { inboxRow } from '../../../shared/store-suite/inbox/harness.ts';
import { keyed, LANE, outboxRow } from '../../../shared/store-suite/outbox/harness.ts';
import { type Check, handle, names, relay } from './lab.ts';

export const keyOrder: Check = {
  title: 'Claims and ingests never deadlock over keys',
  expected:
    'Twenty workers ingest the same keys in opposite orders and handle them, with no deadlock on the server.',
  otherwise:
    'Read xml_deadlock_report in the system_health session. Both sides must go through `lockKeys` before they touch a keyed row.',
  async run(lab) {
    const before = await lab.deadlocks();
    const handled = await lab.load(async (worker) => {
      const rows = [...'abcdefgh'].map((partitionKey) => inboxRow({ partitionKey }));
      await lab.inbox.ingest(worker % 2 === 0 ? rows : rows.reverse());
      return (await handle(lab.inbox)).length;
    });
    return lab.note('Deadlocks', (await lab.deadlocks()) - before) === 0 && handled > 0;
  },
};

export const openProducer: Check = {
  title: 'The relay never waits for a producer',
  expected: 'The relay reads and settles a message while a later one of its key is uncommitted.',
  otherwise:
    'The lock with status WAIT names the index. `blockersOf` must seek all six columns of the key index.',
  async run(lab) {
    await lab.outbox.add(keyed('k', 1));
    await lab.openProducer('k');
    return lab.note('Published keys', await lab.unblocked(() => relay(lab.outbox))).join() === 'k';
  },
};

export const fourRelays: Check = {
  title: 'Four relays share a lane',
  expected: 'Each gets 16 different buckets. A fifth gets none, and does not wait for a settle.',
  otherwise:
    'Look for U locks on OutboxLeases. `leaseSql` and `leaseRowsSql` must keep no lock on a bucket they do not take.',
  async run(lab) {
    await lab.outbox.add(Array.from({ length: 2_000 }, () => outboxRow()));
    await relay(lab.outbox);
    const lease = () => lab.outbox.lease({ destination: LANE, limit: 16, leaseMs: 60_000 });
    const buckets = (await Promise.all([1, 2, 3, 4].map(lease))).map((one) => one?.buckets ?? []);
    lab.note('Buckets', buckets);
    await lab.open(`UPDATE ${names.leases} SET [LockToken] = NEWID() WHERE [Bucket] = 40`);
    return (await lab.unblocked(lease)) === undefined && new Set(buckets.flat()).size === 64;
  },
};

export const indexBuild: Check = {
  title: 'An index build does not hold producers up',
  expected: 'While the build waits for one open producer, a second producer commits within seconds.',
  otherwise: 'Check the lock timeout and WAIT_AT_LOW_PRIORITY in migrate.ts.',
  async run(lab) {
    await lab.rows(`DROP INDEX ${names.placeholders['outbox_index_ended']} ON ${names.outbox};
DELETE FROM ${names.version} WHERE [Version] = 3 AND [Step] IN (N'outbox ended', N'complete');`);
    const first = await lab.openProducer('k');
    const second = async () => {
      await sleep(1_000);
      return await lab.unblocked(() => lab.outbox.add([outboxRow()])).finally(() => first.commit());
    };
    const [{ applied }, [result]] = await Promise.all([migrate(lab.database, names), second()]);
    return lab.note('Applied', applied).length > 0 && result?.added === true;
  },
};

export const receipts: Check = {
  title: 'A receipt locks only itself',
  expected: 'Fifty other receipts are inserted around one that is uncommitted. No lock is a range lock.',
  otherwise:
    'IGNORE_DUP_KEY takes range locks here. Use an application lock per digest instead, as the producer does.',
  async run(lab) {
    const insert = (n: number) =>
      `INSERT INTO ${names.receipts} ([Digest]) VALUES (HASHBYTES('SHA2_256', '${n}'));`;
    await lab.open(insert(0));
    const others = Array.from({ length: 50 }, (_, n) => insert(n + 1)).join('\n');
    const [last] = await lab.unblocked(() => lab.rows(`${others} SELECT @@ROWCOUNT AS [added];`));
    return last?.['added'] === 1 && !JSON.stringify(lab.seen).includes('Range');
  },
};

export const duplicateAdd: Check = {
  title: 'A duplicate inbox.add waits for no other message',
  expected: 'In an inbox of two rows, a duplicate is skipped while another message is uncommitted.',
  otherwise:
    'The lock with status WAIT names the index. Replace relaybox_inbox_add in a new migration step, with FORCESEEK on its reads of the inbox.',
  async run(lab) {
    const add = async (id: string) => {
      const transaction = await lab.open();
      const message = { source: 'shop', id, messageType: 'order.placed', payload: {} };
      return { transaction, ...(await sqlServerInbox().add(transaction.tx, message)) };
    };
    await (await add('first')).transaction.commit();
    await add('uncommitted');
    const { added } = await lab.unblocked(() => add('first'));
    return (
      lab.note('Added', added) === false &&
      (await lab.rows(`SELECT 1 FROM ${names.inbox} WITH (NOLOCK)`)).length === 2
    );
  },
};

export const supportScript: Check = {
  title: 'A locked row holds back its key, and only its key',
  expected: 'While a script edits the first message of key a, both boxes deliver key b and nothing of key a.',
  otherwise: 'The due and key indexes must cover what is read from them. Look for a Key Lookup in the plans.',
  async run(lab) {
    await lab.outbox.add([...keyed('a', 2), ...keyed('b', 1)]);
    await lab.inbox.ingest([...'aab'].map((partitionKey) => inboxRow({ partitionKey })));
    for (const table of [names.outbox, names.inbox]) {
      await lab.open(
        `UPDATE ${table} SET [Headers] = N'{}' WHERE [Sequence] = (SELECT MIN([Sequence]) FROM ${table})`,
      );
    }
    const keys = await lab.unblocked(() => Promise.all([relay(lab.outbox), handle(lab.inbox)]));
    return lab.note('Published and handled keys', keys).join() === 'b,b';
  },
};

export const serializable: Check = {
  title: 'A handler may raise its isolation level',
  expected: 'A keyed message is marked Processed under SERIALIZABLE.',
  otherwise:
    'Error 650 means that the mark uses READPAST at the level of the handler. It must set READ COMMITTED first.',
  async run(lab) {
    await lab.inbox.ingest([...'aa'].map((partitionKey) => inboxRow({ partitionKey })));
    return (
      lab
        .note('Handled keys', await handle(lab.inbox, 'SET TRANSACTION ISOLATION LEVEL SERIALIZABLE'))
        .join() === 'a'
    );
  },
};

export const undecidedScript: Check = {
  title: 'With row versions, a script that may roll back keeps its key in order',
  expected:
    'While a script has deleted the first message of key a, neither a read nor a probe returns the second.',
  otherwise: 'The first branch of `byVersions` in read.ts must see the last committed version.',
  async run(lab) {
    const versions =
      'SELECT 1 FROM sys.databases WHERE database_id = DB_ID() AND is_read_committed_snapshot_on = 1';
    if ((await lab.rows(versions)).length === 0) return 'skipped';
    await lab.outbox.add([...keyed('a', 2), ...keyed('b', 1)]);
    const lease = await lab.outbox.lease({ destination: LANE, limit: 64, leaseMs: 60_000 });
    if (lease === undefined) return false;
    await lab.open(`DELETE FROM ${names.outbox} WHERE [Sequence] = 1`);
    const read = (how: object) => lab.outbox.read(lease, { limit: 10, maxBytes: 10_000, ...how });
    const results = await lab.unblocked(() => Promise.all([{}, { sample: 'newest' }].map(read)));
    const keys = results.flatMap(({ messages }) => messages.map(({ partitionKey }) => partitionKey));
    return lab.note('Keys read and probed', keys).join() === 'b,b';
  },
};
