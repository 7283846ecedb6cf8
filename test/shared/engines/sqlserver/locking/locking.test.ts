import { describe, expect, it } from 'vitest';
import { migrationSql } from '../../../../../shared/engines/sqlserver/schema/migration-sql.ts';
import { inboxStatements } from '../../../../support/sqlserver-inbox-statements.ts';
import { names, outboxStatements } from '../../../../support/sqlserver-statements.ts';
import { allStatements } from '../columns/recorded.ts';
import { procedures } from '../columns/schema.ts';
import { actorsOf, table } from './actors.ts';
import { locksOf } from './locks.ts';
import { findings, waitsForJobs } from './rules.ts';

// To add a statement, call its method in statements.ts or inbox-statements.ts, run this file with `--update`, and read
// the change in locks.txt. `actors.ts` gives it a role by its name.

/** A semicolon in a comment would look like the end of a statement. */
const routines = procedures(names).map(({ by, text }) => ({ by, text: text.replace(/--.*/g, '') }));

/** `relaybox_inbox_cancel` gets past this point only if it has locked no row, so each half is a transaction of its own. */
const KEYED_HALF = /(?=IF @externalId IS NULL SELECT)/;

/** A procedure runs in its caller's transaction. */
const cancels = routines
  .filter(({ by }) => by.endsWith('cancel'))
  .flatMap(({ by, text }) =>
    text.split(KEYED_HALF).map((half, at) => ({ by, text: half, values: [], transaction: `${by} ${at}` })),
  );
const sent = [...(await outboxStatements()), ...(await inboxStatements()), ...cancels];
const migrations = migrationSql(names);
const actors = actorsOf(sent, { names, migrations });

/** `find`, `erase` and `replay` are not among these, because they must not pass over a row. */
const REPORTS = /^(?:status|health|doctor|failed|groups|list|show|trace|traffic|orphans|keys|tenants|cycle)/;
const reports = (await allStatements([])).filter(({ by }) => REPORTS.test(by));
const waitsOf = (batches: typeof reports) => actorsOf(batches, { names, migrations }).flatMap(waitsForJobs);

describe('the locks of the statements on SQL Server', () => {
  it('are those in the table', async () => {
    await expect(table(actors)).toMatchFileSnapshot('./locks.txt');
  });

  it('form no cycle, make no claim wait for a stranger, and hide no row that order depends on', () => {
    expect(findings(actors)).toEqual([]);
  });

  it('make no report wait for an open job', () => {
    expect(waitsOf(reports)).toEqual([]);
  });

  it('leave none behind after inbox.get, which reads row versions where they are on', () => {
    const text = routines.find(({ by }) => by === 'relaybox_inbox_get')?.text ?? '';
    const locks = locksOf(text, true, { names, migrations });
    expect(new Set(locks.map(({ mode, until }) => `${mode} ${until}`))).toEqual(new Set(['S read']));
    const hints = [...text.matchAll(/\]\.\[[^\]]*\] AS \w+(?: WITH \((\w+))?/g)].map(([, hint]) => hint);
    expect(new Set(hints)).toEqual(new Set(['READCOMMITTED']));
  });

  it("take no row by a lookup from a key's index in a procedure, which could deadlock with a mark", () => {
    const locks = routines.flatMap(({ text }) => locksOf(text, true, { names, migrations }));
    const indexed = locks.filter(({ table, index }) => table === 'inbox' && index !== 'pk');
    expect(new Set(indexed.map(({ index }) => index))).toEqual(new Set(['key', 'blocking', 'jobs']));
    expect(indexed.filter(({ covered }) => !covered)).toEqual([]);
  });

  it("are taken at READ COMMITTED by a mark in a handler's transaction that meets a key", () => {
    const marks = sent.filter(({ by, text }) => /^mark .* or skip$/.test(by) && text.includes(names.keys));
    expect(marks.length).toBeGreaterThan(2);
    for (const { by, text } of marks)
      expect(text, by).toContain('SET TRANSACTION ISOLATION LEVEL READ COMMITTED');
  });
});

describe('the locking model finds', () => {
  it.each(['status', 'doctor', 'list', 'show', 'keys'])('a read of keys without a hint in %s', (name) => {
    const seeded = reports
      .filter(({ by }) => by === name)
      .map((one) => ({ ...one, text: one.text.replaceAll(' WITH (READUNCOMMITTED)', '') }));
    expect(waitsOf(seeded)).toContain(`wait: ${name} waits at keys.pk for an open job`);
  });

  it.each([
    [
      'keys locked in any order',
      'claim',
      /WHERE k\.\[KeyDigest\] = @key/g,
      'WHERE k.[KeyDigest] = g.[key]',
      'cycle: ingest waits at keys.pk, claim',
    ],
    ['a row locked before its key', 'mark keyed', /SELECT @locked = 1 [^;]*;/g, '', 'mark keyed at keys.pk'],
    ['sums written without the bookmark', 'traffic', /\[Step\] = -1/g, '[Step] = 60', 'cycle: traffic'],
    ['an idle relay that locks a lane', 'lease', /IF @missing > 0/g, '', 'wait: lease waits at leases.pk'],
    ['a lease that locks below its sort', 'lease', /AS c WITH \(/g, '$&UPDLOCK, ', 'starved: lease'],
    ['a read that drops a locked row silently', 'read', /LEFT LOOP/g, 'INNER LOOP', 'order: read'],
    [
      'blockers left to the optimizer',
      'read',
      /, \[State\], \[BlocksKey\], \[NextAttemptAtUtc\]\)/g,
      ')',
      'for an open producer',
    ],
    [
      'a claim that waits at the primary key',
      'claim',
      /WITH \(READPAST, /g,
      'WITH (',
      'cycle: claim waits at inbox.pk',
    ],
    [
      'indexes without the id',
      'migrations',
      /INCLUDE \(\[Id\], /g,
      'INCLUDE (',
      'order: read passes over a locked row at outbox.due',
    ],
  ])('%s', (_, target, pattern, replacement, finding) => {
    const seed = (by: string, text: string) => (by === target ? text.replace(pattern, replacement) : text);
    const seeded = sent.map((one) => ({ ...one, text: seed(one.by, one.text) }));
    const found = findings(actorsOf(seeded, { names, migrations: seed('migrations', migrations) }));
    expect(found).toContainEqual(expect.stringContaining(finding));
  });
});
