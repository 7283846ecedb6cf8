import type { SQSClient } from '@aws-sdk/client-sqs';
import { errorText } from '../../core/error-text.ts';
import { inParallel } from '../../core/parallel.ts';
import type { Logger } from '../../core/telemetry.ts';
import { within } from '../../core/time-limit.ts';
import type { DelayedRecord } from '../../inbox/sqs/consume.ts';
import { emulatorOf } from '../../publish/emulator.ts';

interface DelayOptions {
  /** An endpoint to use instead of AWS's. */
  readonly endpoint: string | undefined;
  /** After this time, the remaining records keep the queue's visibility timeout. */
  readonly limitMs: number;
  /** How long the invocation has run. @default - less than 15 minutes */
  readonly ranMs?: number;
  readonly logger: Logger;
}

/** SQS refuses to hide a message for more than 12 hours from its receipt, which may be a batching window before the invocation. */
const LONGEST_FROM_START_SECONDS = 12 * 3600 - 5 * 60;
/** Counting at least this much for the invocation gives nearly every call the same limit. */
const USUAL_INVOCATION_SECONDS = 15 * 60;
/** SQS's limit of a call. */
const ENTRIES = 10;
const CALLS_AT_ONCE = 4;

/**
 * Sets each record's visibility timeout. Lambda leaves a failed record to that timeout, no matter who set it
 * (docs.aws.amazon.com/lambda/latest/dg/services-sqs-errorhandling.html). Logs failures and never rejects. It needs
 * `sqs:ChangeMessageVisibility`, which the constructs grant, but AWS's managed policy for SQS triggers does not.
 */
export async function delayRecords(records: readonly DelayedRecord[], options: DelayOptions): Promise<void> {
  const { endpoint, limitMs, ranMs = 0, logger } = options;
  const longest = LONGEST_FROM_START_SECONDS - Math.max(USUAL_INVOCATION_SECONDS, Math.ceil(ranMs / 1000));
  const capped = records.map((each) => ({ ...each, seconds: Math.min(Math.ceil(each.seconds), longest) }));
  const abort = new AbortController();
  const warn = (count: number, reason: string | undefined): void =>
    logger.warn('Could not apply RetryAfter. The records will be redelivered after the visibility timeout', {
      records: count,
      reason,
    });
  try {
    const failed = await within(limitMs, () => tell(capped, endpoint, abort.signal), 'SQS did not answer');
    if (failed.length > 0) warn(failed.length, failed[0]);
  } catch (error) {
    abort.abort();
    warn(records.length, errorText(error));
  }
}

/** Returns one reason for each record that failed. */
async function tell(
  records: readonly DelayedRecord[],
  endpoint: string | undefined,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { ChangeMessageVisibilityBatchCommand, sharedSqsClient } = await import('../../publish/sqs.ts');
  const calls = await inParallel(callsOf(records), CALLS_AT_ONCE, async ({ arn, entries }) => {
    try {
      const url = await queueUrl(arn, sharedSqsClient(endpoint), endpoint);
      const client = sharedSqsClient(endpoint ?? emulatorOf(url));
      const command = new ChangeMessageVisibilityBatchCommand({
        QueueUrl: url,
        Entries: entries.map(({ record, seconds }, index) => ({
          Id: String(index),
          ReceiptHandle: record.receiptHandle,
          VisibilityTimeout: seconds,
        })),
      });
      const { Failed: failed = [] } = await client.send(command, { abortSignal: signal });
      return failed.map(({ Code: code, Message: message }) => `${code}: ${message}`);
    } catch (error) {
      return entries.map(() => errorText(error));
    }
  });
  return calls.flat();
}

interface Call {
  readonly arn: string;
  readonly entries: readonly DelayedRecord[];
}

/** Lambda never mixes queues in one event, but a direct caller may. */
function callsOf(records: readonly DelayedRecord[]): readonly Call[] {
  const byQueue = Map.groupBy(records, ({ record }) => record.eventSourceARN ?? '');
  return [...byQueue].flatMap(([arn, list]) =>
    Array.from({ length: Math.ceil(list.length / ENTRIES) }, (_, call) => ({
      arn,
      entries: list.slice(call * ENTRIES, (call + 1) * ENTRIES),
    })),
  );
}

/**
 * Turns a queue's ARN into its URL, using the SDK's rules for regions, partitions, FIPS and dual stack.
 * Throws `TypeError` for any other ARN.
 */
export async function queueUrl(
  arn: string,
  client: SQSClient,
  endpoint: string | undefined,
): Promise<string> {
  const [, , service, region, account, name] = arn.split(':');
  if (service !== 'sqs' || !region || !account || !name) {
    throw new TypeError(`The record's eventSourceARN is not the ARN of a queue: ${arn || 'it is missing'}`);
  }
  const { endpointProvider, useFipsEndpoint, useDualstackEndpoint } = client.config;
  const { url } = endpointProvider({
    Region: region,
    UseFIPS: await useFipsEndpoint(),
    UseDualStack: await useDualstackEndpoint(),
    ...(endpoint !== undefined && { Endpoint: endpoint }),
  });
  return `${url.href.replace(/\/$/, '')}/${account}/${name}`;
}
