import { shellOption } from '../../../operations/wording/format.ts';
import type { PlainNames } from './record.ts';

const DEFAULTS = ['outbox_messages', 'inbox_messages', 'OutboxMessages', 'InboxMessages'];

/** What to append to `relaybox migrate`. Without it, the command would set the schema up for the default tables. */
export function tableFlags({ outboxTable, inboxTable }: PlainNames): string {
  if (DEFAULTS.includes(outboxTable) && DEFAULTS.includes(inboxTable)) return '';
  return ` ${shellOption('--outbox-table', outboxTable)} ${shellOption('--inbox-table', inboxTable)}`;
}
