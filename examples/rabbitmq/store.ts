import { isUtf8 } from 'node:buffer';
import { MessageRefused, type NewInboxMessage, newId, parseJson } from '../../shared/index.ts'; // 'relaybox'
import { type WithTransactionOptions, withTransaction } from '../../shared/lambda/postgres/index.ts'; // 'relaybox/postgres/lambda'

const source = 'orders-service';

/** The AMQP properties that the inbox needs. A sender may leave out any of them. */
export interface Properties {
  readonly messageId?: string | null;
  readonly type?: string | null;
  readonly correlationId?: string | null;
  readonly headers?: Readonly<Record<string, unknown>> | null | undefined;
}

/**
 * Commits a delivery to the inbox. If the inbox refuses it, it is kept in a message of the type `rabbitmq.unreadable`.
 * @throws {MessageRefused} if it is too large even for that
 */
export async function store(
  properties: Properties,
  body: Buffer,
  options: WithTransactionOptions = {},
): Promise<void> {
  const add = (message: NewInboxMessage) => withTransaction(({ inbox }) => inbox.add(message), options);
  try {
    await add(toMessage(properties, body));
  } catch (error) {
    if (!(error instanceof MessageRefused)) throw error;
    const payload = {
      reason: error.message,
      properties: { ...properties, headers: textHeaders(properties) },
      base64: body.toString('base64'),
    };
    await add({ source, id: newId(), messageType: 'rabbitmq.unreadable', payload });
  }
}

function toMessage(properties: Properties, body: Buffer): NewInboxMessage {
  const { messageId, type, correlationId } = properties;
  const { 'partition-key': partitionKey, ...headers } = textHeaders(properties);
  return {
    source,
    // The inbox refuses an empty id. Don't make one up here, or each redelivery would be handled again.
    id: messageId ?? '',
    messageType: type ?? '',
    payload: readJson(body),
    headers,
    ...(correlationId && { correlationId }),
    ...(partitionKey && { partitionKey }),
  };
}

/** The inbox takes only text, and the broker adds numbers and tables, such as `x-delivery-count`. */
function textHeaders({ headers }: Properties): Record<string, string> {
  const texts: Record<string, string> = {};
  for (const [name, value] of Object.entries(headers ?? {})) {
    if (typeof value === 'string') texts[name] = value;
  }
  return texts;
}

function readJson(body: Buffer): unknown {
  if (!isUtf8(body)) throw new MessageRefused('body', 'UTF-8', 'not');
  try {
    return parseJson(body.toString());
  } catch {
    // The parser's own error quotes the body, which must stay out of the logs.
    throw new MessageRefused('body', 'JSON', 'not');
  }
}
