/** A rollback undoes neither `setval` nor `nextval`. These keep a trial from changing PostgreSQL's sequences. */
import { query } from './database.ts';

/**
 * Makes a rollback undo `nextval` too. It alters each sequence without changing it, which gives the transaction a copy that
 * the rollback throws away. It skips a sequence that has another owner, or that an open transaction uses.
 */
export const COPY_SEQUENCES = `DO $$ DECLARE one record; BEGIN
  SET LOCAL lock_timeout = '200ms';
  FOR one IN SELECT seqrelid::regclass AS name, seqincrement FROM pg_sequence LOOP
    BEGIN
      EXECUTE format('ALTER SEQUENCE %s INCREMENT BY %s', one.name, one.seqincrement);
    EXCEPTION WHEN OTHERS THEN NULL;
    END;
  END LOOP;
END $$`;

const POSITIONS = `SELECT format(
    'SELECT setval(%1$L, %2$s) WHERE coalesce(pg_sequence_last_value(%1$L) %3$s %2$s, true)',
    format('%I.%I', schemaname, sequencename), last_value, CASE WHEN increment_by > 0 THEN '<' ELSE '>' END
  ) AS restore FROM pg_sequences WHERE last_value IS NOT NULL AND schemaname !~ '^pg_temp'`;

/** Runs a trial, and then moves forward each sequence that could not be copied, and that the trial has set back. */
export async function keepingSequences<Result>(url: string, trial: () => Promise<Result>): Promise<Result> {
  const rows = await query('postgres', url, POSITIONS).catch(() => []);
  const result = await trial();
  // Each has a block of its own, because the login may lack the right to one of them.
  const blocks = rows.map(
    ({ restore }) => `BEGIN EXECUTE $restore$${restore}$restore$; EXCEPTION WHEN OTHERS THEN NULL; END;`,
  );
  if (blocks.length > 0)
    await query('postgres', url, `DO $relaybox$ BEGIN ${blocks.join('\n')} END $relaybox$`);
  return result;
}
