import type { Context } from 'aws-lambda';
import {
  type InboxHandlerFunction,
  inboxHandler,
  type Tools,
} from '../../../shared/lambda/postgres/index.ts';
import { cron, type Schedule } from '../../../shared/schedule/index.ts';

interface Run {
  readonly messageType: string;
  readonly jobKey?: string | undefined;
  readonly scheduledAt?: unknown;
}

/** What started this invocation. */
let trigger = '';

function notingTrigger(handler: InboxHandlerFunction) {
  return (event: { readonly Records?: unknown }, context: Context) => {
    trigger = event.Records ? 'wake' : 'sweep';
    return handler(event, context);
  };
}

async function record({ messageType, jobKey, scheduledAt }: Run, { tx }: Pick<Tools, 'tx'>): Promise<void> {
  const values = [messageType, jobKey, scheduledAt, trigger];
  await tx.query('INSERT INTO runs (type, tenant, scheduled_at, trigger) VALUES ($1, $2, $3, $4)', values);
}

function every(seconds: number): Schedule {
  return { next: (after) => new Date(after.getTime() + seconds * 1000) };
}

export const fixed = notingTrigger(
  inboxHandler({ messageType: 'cleanup.due', schedule: cron('* * * * *', 'Europe/Berlin') }, record),
);

export const perTenant = notingTrigger(
  inboxHandler<{ seconds: number }>(
    { messageType: 'digest.due', schedule: ({ seconds }) => every(seconds) },
    record,
  ),
);
