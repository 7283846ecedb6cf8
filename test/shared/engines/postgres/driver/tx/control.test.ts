import { describe, expect, test, vi } from 'vitest';
import { transactionClient } from '../../../../../../shared/engines/postgres/driver/tx/client.ts';
import { controlOf } from '../../../../../../shared/engines/postgres/driver/tx/control.ts';
import { outlineOf } from '../../../../../../shared/engines/postgres/driver/tx/outline.ts';
import { TransactionScope } from '../../../../../../shared/transaction/scope.ts';

describe('a statement that begins or ends a transaction', () => {
  const controls = [
    ['COMMIT', 'commit'],
    [' \n;;\t begin', 'begin'],
    ['-- x\nEND;', 'end'],
    ['-- x\rcommit', 'commit'],
    ['-- x /* \n commit', 'commit'],
    ['/* a */ /* b */ abort', 'abort'],
    ['/* a /* nested */ COMMENT */ commit', 'commit'],
    ['/**/commit', 'commit'],
    ['start/* */transaction', 'start transaction'],
    ['PREPARE TRANSACTION $$x$$', 'prepare transaction'],
    ['rollback', 'rollback'],
    ['Rollback and chain', 'rollback'],
    ['ROLLBACK WORK', 'rollback'],
    ["rollback prepared 'x'", 'rollback'],
    [';/* a */;commit and chain', 'commit'],
    ['INSERT INTO ledger VALUES (1); COMMIT; UPDATE totals SET n = 1', 'commit'],
    ['SELECT 1; ROLLBACK /* all */ AND CHAIN', 'rollback'],
    ['SELECT 1; BEGIN', 'begin'],
    ['CREATE FUNCTION f() RETURNS int BEGIN ATOMIC SELECT 1; END; END', 'end'],
    ['CREATE PROCEDURE p() BEGIN ATOMIC END; END', 'end'],
    ['CREATE TABLE t AS SELECT begin atomic FROM u; COMMIT', 'commit'],
  ];

  test.each(controls)('is recognised in %j', (text, words) => {
    expect(controlOf(outlineOf(text))).toBe(words);
  });

  test.each(controls)('is refused by tx in %j, before a connection is taken', async (text, words) => {
    const begin = vi.fn();
    const { tx } = transactionClient(new TransactionScope(begin));
    // By itself, a BEGIN would open a nested transaction.
    await expect(tx.query(`${text}\n; SELECT 1`)).rejects.toMatchObject({
      name: 'TransactionError',
      message: expect.stringContaining(words.toUpperCase()),
    });
    expect(begin).not.toHaveBeenCalled();
  });

  test.each([
    '/* find */ SELECT CASE WHEN true THEN 1 /* else null */ END',
    '/* a */ DO $$ /* b */ BEGIN PERFORM 1; END $$',
    '/* q */ select 1 /* x */ as begin',
    '/* a /* nested */ still a comment */ select 1 -- commit',
    '/* no end: commit',
    '/* a /* nested */ commit',
    '-- commit',
    '-- c\nselect 1',
    'end_x',
    'commit$',
    'étendue',
    'starting',
    'start',
    'prepare q as select 1',
    'ROLLBACK TO SAVEPOINT one',
    'rollback work /* x */ to one',
    'rollback transaction to one',
    '"commit"',
    "SELECT 1; INSERT INTO notes VALUES ('a; COMMIT; b'); -- ; COMMIT",
    'CREATE FUNCTION f() RETURNS int BEGIN ATOMIC SELECT 1; SELECT CASE WHEN true THEN 2 END; END; SELECT f()',
    '(select 1)',
    '',
  ])('is not seen in %j', (text) => {
    expect(controlOf(outlineOf(text))).toBeUndefined();
  });
});
