import { parseJson } from '../../shared/index.ts'; // 'relaybox'
import type { Mapping } from '../../shared/lambda/postgres/index.ts'; // 'relaybox/postgres/lambda'

interface Envelope {
  messageId: string;
  messageType: [string];
  message: unknown;
  conversationId?: string;
}

export const massTransit: Mapping = (_record, { body }) => {
  const envelope = parseJson<Envelope>(body);
  return {
    id: envelope.messageId,
    messageType: envelope.messageType[0],
    payload: envelope.message,
    correlationId: envelope.conversationId,
  };
};
