import { GetQueueAttributesCommand } from '@aws-sdk/client-sqs';
import { DatabaseUnavailable } from '../core/errors.ts';
import type { IngestFunction } from '../lambda/functions/ingest.ts';
import { once } from '../lambda/runtime/connections.ts';
import type { InvocationContext } from '../lambda/runtime/invocation.ts';
import { regionOf } from '../publish/client.ts';
import { emulatorOf } from '../publish/emulator.ts';
import { sqsClient } from '../publish/sqs.ts';
import { deleteRecords, receiveRecords } from './records.ts';
import type { WorkerSpec } from './worker.ts';

/**
 * Short, because a shutdown waits for the poll. SQS may give a message to a poll that has hung up, and nobody would see
 * that message until its visibility timeout.
 */
const LONG_POLL_SECONDS = 5;

/** Does for ingest what Lambda's SQS trigger does: it receives a batch, invokes, and deletes what was stored. */
export function queuePoller(
  ingest: IngestFunction,
  url: string,
  endpoint: string | undefined,
): WorkerSpec['run'] {
  const client = sqsClient({ endpoint: endpoint ?? emulatorOf(url), region: regionOf(url) });
  const queueArn = once(async () => {
    const response = await client.send(
      new GetQueueAttributesCommand({ QueueUrl: url, AttributeNames: ['QueueArn'] }),
    );
    return response.Attributes?.QueueArn ?? url;
  });

  // Pollers share a sweep in progress. Two at once would mix up the order of requeued records.
  let sweeping: Promise<unknown> | undefined;
  function sweepOnce(context: InvocationContext): Promise<unknown> {
    sweeping ??= ingest({}, context).finally(() => {
      sweeping = undefined;
    });
    return sweeping;
  }

  return async ({ sweep, signal, context }) => {
    // The sweep fails while the database is down, so an outage does not use up the messages' receive counts.
    if (sweep) await sweepOnce(context());
    // A short wait lets the health state show a start or a recovery promptly.
    const queue = { url, arn: await queueArn() };
    if (signal.aborted) return false;
    const records = await receiveRecords(client, queue, sweep ? 1 : LONG_POLL_SECONDS);
    if (records.length === 0) return true;
    const { batchItemFailures } = await ingest({ Records: records }, context());
    const failed = new Set(batchItemFailures.map(({ itemIdentifier }) => itemIdentifier));
    const stored = records.filter(({ messageId }) => !failed.has(messageId));
    if (stored.length === 0)
      throw new DatabaseUnavailable('None of the records in the batch could be stored');
    await deleteRecords(client, url, stored);
    return true;
  };
}
