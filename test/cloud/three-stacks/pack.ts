import type { Context } from 'aws-lambda';
import { withTransaction } from '../../../shared/lambda/postgres/index.ts';

export const handler = (payload: { crate: string }, context: Context) =>
  withTransaction(
    ({ outbox }) => outbox.add({ destination: 'crates', messageType: 'crate.packed', payload }),
    { context },
  );
