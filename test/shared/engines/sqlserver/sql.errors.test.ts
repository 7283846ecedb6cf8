/** A lock timeout ends only its statement, and the batch goes on. `test/sqlserver/inbox.test.ts` tries that on a server. */
import { expect, test } from 'vitest';
import { inboxStatements } from '../../../support/sqlserver-inbox-statements.ts';
import { bare, names } from '../../../support/sqlserver-statements.ts';

/** How many statements of a batch name one of our tables. */
function statementsThatLock(text: string): number {
  return text.split(';').filter((statement) => statement.includes(names.schema)).length;
}

test('a batch that could wait for several locks in a transaction stops at its first error', async () => {
  const batches = (await inboxStatements(names)).filter(
    ({ text, transaction }) => transaction && (bare(text).includes('WHILE') || statementsThatLock(text) > 1),
  );
  const runningOn = batches.filter(({ text }) => !/^\s*BEGIN TRY.*THROW;\s*END CATCH;$/s.test(text));
  expect(batches.length).toBeGreaterThan(10);
  expect([...new Set(runningOn.map(({ by }) => by))]).toEqual([]);
});
