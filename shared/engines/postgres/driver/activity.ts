import type { Activity } from '../../../transaction/transaction.ts';

const CHANGED_ROWS = /^(?:INSERT 0|UPDATE|DELETE|MERGE) [1-9]/;

/** Reads the tag with which the server ends a statement, such as `UPDATE 3`. */
export function hasChangedRows(tag: string): boolean {
  return CHANGED_ROWS.test(tag);
}

/** Learns a transaction's activity from the tags of its statements, so it costs no round trip. */
export class PostgresActivity implements Activity {
  changedRows = false;
  usedTx = false;
  /** It may be too high, because one RELEASE or ROLLBACK can end several. */
  #savepoints = 0;
  #changedBeforeSavepoints = false;

  noteTag(tag: string): void {
    switch (tag) {
      case 'SAVEPOINT':
        if (this.#savepoints === 0) this.#changedBeforeSavepoints = this.changedRows;
        this.#savepoints++;
        break;
      case 'RELEASE':
        this.#savepoints--;
        break;
      case 'ROLLBACK':
        // The tag does not name the savepoint, so it may be the outermost one.
        this.changedRows = this.#changedBeforeSavepoints;
        break;
      default:
        this.changedRows ||= hasChangedRows(tag);
    }
  }
}
