import type { Context } from 'aws-lambda';
import { withTransaction } from '../../../shared/lambda/postgres/index.ts';

const job = { messageType: 'digest.due', jobKey: 'clinic-1' };

/** Starts the tenant's schedule if it is given the seconds between two runs. Answers with the status and its own rights. */
export const handler = ({ seconds }: { readonly seconds?: number }, context: Context) =>
  withTransaction(
    async ({ tx, inbox }) => {
      if (seconds) await inbox.add({ ...job, payload: { seconds }, repeat: true });
      const { rows } = await tx.query(`SELECT current_user AS login,
        has_any_column_privilege(oid, 'SELECT') AS "readsInbox" FROM pg_class WHERE relname = 'inbox_messages'`);
      return { ...rows[0], status: await inbox.get(job) };
    },
    { context },
  );
