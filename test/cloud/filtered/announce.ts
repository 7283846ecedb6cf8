import { withTransaction } from '../../../shared/lambda/postgres/index.ts';
import type { NewMessage } from '../../../shared/message/message.ts';

export const handler = ({ messages }: { messages: NewMessage[] }) =>
  withTransaction(({ outbox }) => outbox.add(messages));
