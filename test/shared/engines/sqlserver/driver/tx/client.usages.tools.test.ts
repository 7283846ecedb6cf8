/** Each way in which mssql's README uses a transaction, on `tx` and with the real driver. This server runs no SQL. */
import { once } from 'node:events';
import { Writable } from 'node:stream';
import { finished, pipeline } from 'node:stream/promises';
import { promisify } from 'node:util';
import sql from 'mssql';
import { describe, expect, test } from 'vitest';
import type { SqlServerTx } from '../../../../../../shared/lambda/sqlserver/index.ts';
import { entryServer, sqlServerEntries, type Work } from '../../../../../support/sqlserver-entries.ts';
import type { TdsReply, TdsRequest } from '../../../../../support/tds-server.ts';

/** Sends a statement that contains `word`, and waits for its end. */
type Usage<On> = (on: On, word: string) => Promise<unknown>;

const MARKS = ['written', 'refused', 'deadlocked', 'endless', 'later'];

function answer({ includes }: TdsRequest): TdsReply | undefined {
  if (includes('refused')) return { error: 2627 };
  if (includes('deadlocked')) return { error: 1205, ended: 'rollback' };
  return includes('written') ? { sets: [['n', 1, 2]] } : undefined;
}

const sink = () => new Writable({ objectMode: true, write: (_row, _encoding, done) => done() });

function tableOf(name: string, create = false): sql.Table {
  const table = Object.assign(new sql.Table(name), { create });
  table.columns.add('id', sql.Int, { nullable: false });
  table.rows.add(1);
  return table;
}

/** Waits for the event `done`, and rejects if an `error` came before it. */
function streamed(request: sql.Request): Promise<void> {
  const errors: unknown[] = [];
  request.on('error', (error) => errors.push(error));
  return new Promise((resolve, reject) =>
    request.on('done', () => (errors.length > 0 ? reject(errors[0]) : resolve())),
  );
}

const onRequest: Record<string, Usage<sql.Request>> = {
  query: (request, word) => request.input('id', sql.Int, 1).query(`INSERT ${word} VALUES (@id)`),
  'query with a callback': (request, word) => promisify(request.query.bind(request))(`INSERT ${word}`),
  'a tagged template': (request, word) => request.query`INSERT orders VALUES (${word})`,
  template: (request, word) => request.query(request.template`INSERT orders VALUES (${[word, 1]})`),
  batch: (request, word) => request.batch(`INSERT ${word}`),
  'batch with a callback': (request, word) => promisify(request.batch.bind(request))(`INSERT ${word}`),
  execute: (request, word) => request.output('id', sql.Int).execute(word),
  'execute with a callback': (request, word) => promisify(request.execute.bind(request))(word),
  'a table as a parameter': (request, word) => request.input('rows', tableOf('ids')).execute(word),
  bulk: (request, word) => request.bulk(tableOf(word)),
  'bulk with a callback': (request, word) => promisify(request.bulk.bind(request))(tableOf(word)),
  streaming(request, word) {
    request.stream = true;
    request.on('row', () => request.pause() && setImmediate(() => request.resume()));
    void request.query(`SELECT ${word}`);
    return streamed(request);
  },
  toReadableStream(request, word) {
    const piped = pipeline(request.toReadableStream(), sink());
    void request.query(`SELECT ${word}`);
    return piped;
  },
  pipe(request, word) {
    const piped = finished(request.pipe(sink()));
    void request.query(`SELECT ${word}`);
    return piped;
  },
};

const usages: Record<string, Usage<SqlServerTx>> = {
  async 'a prepared statement'(tx, word) {
    const statement = await new sql.PreparedStatement(tx).input('id', sql.NVarChar).prepare('SELECT @id');
    await statement.execute({ id: word }).finally(() => statement.unprepare());
  },
  async 'a prepared statement that streams'(tx, word) {
    const statement = await new sql.PreparedStatement(tx).input('id', sql.NVarChar).prepare('SELECT @id');
    statement.stream = true;
    await streamed(statement.execute({ id: word })).finally(() => statement.unprepare());
  },
  'prepare and unprepare with callbacks': (tx, word) =>
    new Promise((resolve, reject) => {
      const statement = new sql.PreparedStatement(tx);
      statement.prepare(`SELECT ${word}`, (error) => (error ? reject(error) : statement.unprepare(resolve)));
    }),
  async 'begin, and commit or rollback'(tx, word) {
    await tx.begin(sql.ISOLATION_LEVEL.READ_COMMITTED);
    try {
      await new sql.Request(tx).query(`INSERT ${word}`);
      await tx.commit();
    } catch (error) {
      await tx.rollback();
      throw error;
    }
  },
  "callbacks, and the event 'rollback'": (tx, word) =>
    new Promise((resolve, reject) =>
      tx.begin(() => {
        let rolledBack = false;
        tx.on('rollback', () => {
          rolledBack = true;
        });
        new sql.Request(tx).query(`INSERT ${word}`, (error) => {
          if (!error) tx.commit(resolve);
          else if (rolledBack) reject(error);
          else tx.rollback((failure) => reject(failure ?? error));
        });
      }),
    ),
};
for (const [name, use] of Object.entries(onRequest)) {
  usages[`${name}, on new sql.Request(tx)`] = (tx, word) => use(new sql.Request(tx), word);
  usages[`${name}, on tx.request()`] = (tx, word) => use(tx.request(), word);
}

const ignore = () => undefined;
const later: Work = (tx) => tx.query('INSERT later', []);

describe.each(Object.entries(sqlServerEntries))('in %s', (_, enter) => {
  async function start(reply: typeof answer = answer) {
    const { server, settings, sent } = await entryServer(MARKS, reply);
    /** What the server got, and then the number or the text of the error. */
    async function outcome(work: Work): Promise<string> {
      const end = await enter(work, settings).then(
        () => '',
        (error) => ` throws ${error.number ?? error.message}`,
      );
      return sent() + end;
    }
    return { server, settings, outcome };
  }

  test.each(Object.entries(usages))('%s works as the last step and as an earlier one', async (_, use) => {
    const { outcome } = await start();
    expect(await outcome((tx) => use(tx, 'written'))).toBe('written, commit');
    expect(await outcome((tx) => use(tx, 'written').then(() => later(tx)))).toBe('written, later, commit');
    expect(await outcome((tx) => use(tx, 'refused'))).toBe('refused throws 2627');
    expect(await outcome((tx) => use(tx, 'refused').catch(ignore))).toBe('refused, commit');
    expect(await outcome((tx) => use(tx, 'refused').catch(() => later(tx)))).toBe('refused, later, commit');
  });

  test.each(Object.entries(usages))(
    '%s reports a rollback by the server, and commits nothing',
    async (_, use) => {
      const { outcome } = await start();
      // A handler runs a deadlock's victim again.
      expect(await outcome((tx) => use(tx, 'deadlocked'))).toMatch(/^deadlocked(, deadlocked)* throws 1205$/);
      expect(await outcome((tx) => use(tx, 'deadlocked').catch(ignore))).toMatch(
        /^deadlocked throws (The transaction was rolled back before|A rollback to a savepoint failed|The message stays)/,
      );
    },
  );

  test("a helper that listens for 'rollback' can be used inside itself", async () => {
    async function nested(tx: SqlServerTx, work: () => Promise<unknown>): Promise<void> {
      let rolledBack = false;
      await tx.begin();
      tx.on('rollback', () => {
        rolledBack = true;
      });
      await work().then(
        () => tx.commit(),
        async (error) => {
          if (!rolledBack) await tx.rollback();
          throw error;
        },
      );
    }
    const { outcome } = await start();
    const work: Work = async (tx) => {
      await nested(tx, () => nested(tx, () => Promise.reject(new Error('Changed my mind')))).catch(ignore);
      await later(tx);
    };
    expect(await outcome(work)).toBe('later, commit');
  });

  test('a request that was cancelled before its start sends nothing, and the rest commits', async () => {
    const { outcome } = await start();
    const work: Work = async (tx) => {
      await later(tx);
      const request = new sql.Request(tx);
      const cancelled = request.query('INSERT written');
      request.cancel();
      await cancelled.catch(ignore);
    };
    expect(await outcome(work)).toBe('later, commit');
  });

  test('a request that was cancelled on the server lets the rest commit', async () => {
    let request: sql.Request;
    const { outcome } = await start(({ includes }) => void (includes('endless') && request.cancel()));
    const work: Work = async (tx) => {
      request = new sql.Request(tx);
      const { code } = await request.query('SELECT endless').catch((error) => error);
      expect(code).toBe('ECANCEL');
    };
    expect(await outcome(work)).toBe('endless, commit');
  });

  test('an awaited request that fails is rolled back, and its connection is kept', async () => {
    const { server, settings } = await start();
    await expect(enter((tx) => new sql.Request(tx).query('INSERT refused'), settings)).rejects.toThrow(
      '2627',
    );
    const failed = server.requests.find(({ includes }) => includes('refused'));
    const after = server.requests.slice(server.requests.indexOf(failed) + 1);
    expect(after[0]).toMatchObject({ kind: 'rollback', connection: failed.connection });
  });

  test.each<[string, Work]>([
    ['tx.query', later],
    ['tx.request()', (tx) => tx.request().query('INSERT later')],
    [
      'a stream',
      (tx) => Object.assign(tx.request(), { stream: true }).on('error', ignore).query('INSERT later'),
    ],
  ])('%s without await commits nothing, also right after an awaited request', async (_, forgotten) => {
    const { outcome } = await start();
    const work: Work = async (tx) => {
      await new sql.Request(tx).query('INSERT written');
      forgotten(tx).catch(ignore);
    };
    expect(await outcome(work)).toMatch(
      /^written(, later)? throws (A statement was still running|The message stays)/,
    );
  });

  test.each<[string, (tx: SqlServerTx) => sql.Request]>([
    ['new sql.Request(tx)', (tx) => new sql.Request(tx)],
    ['tx.request()', (tx) => tx.request()],
  ])(
    'a stream on %s that has failed and stays paused stalls no commit or statement',
    async (_, requestOn) => {
      const { outcome } = await start(({ includes }) =>
        includes('refused') ? { error: 2627, sets: [['n', 1, 2, 3]] } : undefined,
      );
      const work: Work = async (tx) => {
        const request = Object.assign(requestOn(tx), { stream: true });
        // As for a reader that has given up at the error.
        request.on('row', () => request.pause());
        void request.query('SELECT refused');
        await once(request, 'error');
      };
      expect(await outcome(work)).toBe('refused, commit');
      expect(await outcome((tx) => work(tx).then(() => later(tx)))).toBe('refused, later, commit');
    },
  );

  test('a read that is abandoned before its start does not stop the commit', async () => {
    const { outcome } = await start();
    const work: Work = async (tx) => {
      await tx.query('INSERT written', []);
      await Promise.any(['cached', new sql.Request(tx).query('SELECT later')]);
    };
    expect(await outcome(work)).toBe('written, commit');
  });
});

test('withTransaction still sees a forgotten new sql.Request(tx) right after an awaited one', async () => {
  const { settings, sent } = await entryServer(MARKS, answer);
  const work: Work = async (tx) => {
    await new sql.Request(tx).query('INSERT written');
    new sql.Request(tx).query('INSERT later').catch(ignore);
  };
  await expect(sqlServerEntries.withTransaction(work, settings)).rejects.toThrow('just after your code');
  expect(sent()).toBe('written');
});

test('a read that is abandoned after an awaited stream does not stop the commit of withTransaction', async () => {
  const { settings, sent } = await entryServer(MARKS, answer);
  const work: Work = async (tx) => {
    await Object.assign(tx.request(), { stream: true }).query('INSERT written');
    new sql.Request(tx).query('SELECT later').catch(ignore);
  };
  await sqlServerEntries.withTransaction(work, settings);
  expect(sent()).toBe('written, commit');
});
