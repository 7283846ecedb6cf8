import { names } from '../../shared/message/envelope/names.ts';
import type { SqsRecord } from '../../shared/message/envelope/record.ts';
import type { SqsEnvelope } from '../../shared/message/envelope/sqs.ts';
import { BatchPublisher } from '../../shared/publish/batch.ts';
import type { Process } from './clock.ts';
import type { Destination } from './settings.ts';
import type { Message, World } from './world.ts';

const awsError = (name: string, httpStatusCode: number) =>
  Object.assign(new Error(name), { name, $metadata: { httpStatusCode } });

/** How a whole call fails, by the fault or the poison that it meets. */
const CALL_ERRORS: Record<string, Error | undefined> = {
  refuses: Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' }),
  throttles: awsError('ThrottlingException', 400),
  denies: awsError('AccessDeniedException', 403),
  fails: awsError('InternalError', 500),
  'fails its call': awsError('InternalError', 500),
  denied: awsError('AccessDeniedException', 403),
};

const ENTRY_ERRORS: Record<string, { Code: string; SenderFault: boolean } | undefined> = {
  'fails its entry': { Code: 'InternalError', SenderFault: false },
  refused: { Code: 'InvalidMessageContents', SenderFault: true },
};

export const BROKER_FAULTS = ['refuses', 'throttles', 'denies', 'fails', 'hangs', 'loses replies'] as const;

/** The real SQS publisher, on a broker that fails as the run's faults and messages say. */
export function publisherTo(
  world: World,
  process: Process,
  destination: Destination,
  enqueue: (record: SqsRecord, message: Message) => void,
): BatchPublisher {
  async function serve(entries: readonly SqsEnvelope[], messages: readonly Message[]) {
    const fault = world.faultOf(destination);
    const poison = messages.find(({ atBroker }) => atBroker === 'hangs' || CALL_ERRORS[atBroker]);
    const how = fault?.how ?? poison?.atBroker;
    world.log(`sends ${messages.map(({ name }) => name)} to ${destination}: ${how ?? 'answered'}`, process);
    if (fault) for (const message of messages) world.emit('hindered', message, 'outbox', fault);
    world.emit('answered', destination, process);
    if (how === 'hangs' || (how === 'loses replies' && poison)) return await new Promise<never>(() => {});
    if (CALL_ERRORS[how ?? '']) throw CALL_ERRORS[how ?? ''];
    const results = messages.map((message, index) => {
      const error = ENTRY_ERRORS[message.atBroker];
      if (!error) {
        world.emit('accepted', message);
        message.delivered = true;
        enqueue(recordOf(entries[index] as SqsEnvelope, destination), message);
      }
      return { Id: String(index), ...error };
    });
    if (how === 'loses replies') throw Object.assign(new Error('socket hang up'), { code: 'ECONNRESET' });
    return {
      Successful: results.filter(({ Code }) => !Code),
      Failed: results.flatMap(({ Id, Code, SenderFault }) => (Code ? { Id, Code, SenderFault } : [])),
    };
  }

  return new BatchPublisher({
    broker: 'SQS',
    subject: destination,
    fifo: destination.endsWith('.fifo'),
    maxBytes: 1_000_000,
    source: 'shop',
    call(entries) {
      const messages = entries.map(({ attributes }) => world.message(attributes[names.id] ?? ''));
      if (!process.killed) world.emit('sending', messages, process);
      return world.call(process, world.settings.brokerMs, () => serve(entries, messages));
    },
  });
}

function recordOf({ body, attributes, groupId }: SqsEnvelope, queue: string): SqsRecord {
  return {
    messageId: `sqs-${Math.random()}`,
    body,
    attributes: { MessageGroupId: groupId },
    messageAttributes: Object.fromEntries(
      Object.entries(attributes).map(([name, stringValue]) => [name, { dataType: 'String', stringValue }]),
    ),
    eventSourceARN: `arn:aws:sqs:eu-west-1:111111111111:${queue}`,
  };
}
