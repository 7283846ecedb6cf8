import pg from 'pg';
import { afterAll, expect, test } from 'vitest';
import { postgresNames } from '../../../../../shared/engines/postgres/names.ts';
import { idsByEnding } from '../../../../../shared/engines/postgres/operations/show.ts';
import { engine } from '../../../../support/engine/engine.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());

test.each(['outbox', 'inbox'] as const)(
  'a search by short id finds the backlog of the %s without reading history',
  async (box) => {
    const client = new pg.Client({ connectionString: db.url, options: '-c enable_seqscan=off' });
    await client.connect();
    const { text, values = [] } = idsByEnding(
      postgresNames(),
      { ending: '0'.repeat(12), rows: 10, most: 10 },
      box,
    );
    const { rows } = await client.query(`EXPLAIN ${text}`, [...values]).finally(() => client.end());
    expect(JSON.stringify(rows)).toContain('backlog');
    expect(JSON.stringify(rows)).not.toContain('Seq Scan');
  },
);
