/** A lock timeout ends only its statement, and the batch goes on. `test/sqlserver/inbox.test.ts` tries that on a server. */
import { expect, test } from 'vitest';
import { routines } from '../../../../shared/engines/common/routines.ts';
import { inboxStatements } from '../../../support/sqlserver-inbox-statements.ts';
import { bare, names } from '../../../support/sqlserver-statements.ts';
import { procedures } from './columns/schema.ts';

/** How many statements of a batch name one of our tables. */
function statementsThatLock(text: string): number {
  return text.split(';').filter((statement) => statement.includes(names.schema)).length;
}

test('a batch that could wait for several locks in a transaction stops at its first error', async () => {
  const batches = (await inboxStatements(names)).filter(
    ({ text, transaction }) => transaction && (bare(text).includes('WHILE') || statementsThatLock(text) > 1),
  );
  const runningOn = batches.filter(
    ({ text }) => !/^\s*(?:SET TRANSACTION [^;]*;\s*)?BEGIN TRY.*THROW;\s*END CATCH;$/s.test(text),
  );
  expect(batches.length).toBeGreaterThan(10);
  expect([...new Set(runningOn.map(({ by }) => by))]).toEqual([]);
});

// The inner procedure's errors go to the CATCH of its caller.
const called = procedures(names).filter(({ by }) => Object.values(routines).includes(by));

test.each(called)('$by stops at its first error', ({ text }) => {
  const body = text.replace(/--.*/g, '').replace(/^.*?\nBEGIN\b/s, '');
  const statements = body.replace(/BEGIN TRY.*THROW;\s*END CATCH;/s, '').split(';');
  const runningOn = statements.filter(
    (statement, place) => statement.includes(names.schema) && !statements[place + 1]?.includes('@@ERROR'),
  );
  expect(runningOn).toEqual([]);
});
