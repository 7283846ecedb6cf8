/** What to do about a statement that fails because of the transaction around it. Deployments and the test kit both say it. */

/** The codes for a statement such as VACUUM, and for a block that commits. */
export const REFUSES_TRANSACTION: readonly string[] = ['25001', '2D000'];

/** Follows the advice to commit after each statement. */
export const COST_OF_COMMITS =
  'A backfill then misses rows that are written meanwhile, so put BEGIN and COMMIT around it and the changes to its table';

const NEW_ENUM_VALUE = '55P04';
/** Pending triggers are the usual cause. An open cursor is another. */
const OBJECT_IN_USE = '55006';

/** Both errors can depend on the rows, so the file may have run on an empty stage. */
const IF_RUN_ELSEWHERE =
  'If another stage has already run the file, it may then refuse the change. Keep the change, and run the statement from that refusal on that stage alone';

/** An edit that keeps the rest of the file in one transaction, so that no write gets past a backfill. */
export function editFor(code: string): string | undefined {
  if (code === NEW_ENUM_VALUE)
    return `Move the ADD VALUE to the top of the file, and put "COMMIT;" after it. If this file creates the type, list the value there instead. ${IF_RUN_ELSEWHERE}`;
  if (code === OBJECT_IN_USE)
    return `If trigger events are pending, put "SET CONSTRAINTS ALL IMMEDIATE;" before the statement that failed. ${IF_RUN_ELSEWHERE}`;
  return undefined;
}
