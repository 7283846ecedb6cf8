/**
 * The wrapper around the bundle of a consumer or an ingest. Lambda deletes the whole batch after any answer without
 * `batchItemFailures`, and the application's own wrapper or middleware can lose that list.
 */
import { setImmediate } from 'node:timers/promises';
import { fifoGroupOf, type SqsRecord } from '../../message/envelope/record.ts';
import { sqsRecordsIn } from '../runtime/event.ts';
import { type QueueCall, type WatchedBatch, watchedBatches } from '../runtime/queue-calls.ts';
import { isStatusFrom } from '../transaction/result.ts';

const ADVICE =
  'Return the result of the consumer or ingest from your wrapper, as in "return await consume(event, context)".';
const NO_LIST = `The function answered without batchItemFailures, so Relaybox reported the failed records to Lambda. ${ADVICE}`;
const NOT_AWAITED = `The function answered before its records were handled, so Relaybox waited for them. ${ADVICE}`;

/**
 * Gives Lambda the failures that a handler has lost. An answer with a list of its own stays as it is, and so does one
 * that loses nothing, as when the handler skips a batch.
 */
export function withKeptRecords<Rest extends unknown[]>(
  handler: (event: unknown, ...rest: Rest) => unknown,
): (event: unknown, ...rest: Rest) => Promise<unknown> {
  return async (event, ...rest) => {
    // The handler may change the event.
    const records = sqsRecordsIn(event).map((record) => ({ ...record }));
    if (records.length === 0) return await handler(event, ...rest);
    const batch: WatchedBatch = { ids: new Set(records.map(({ messageId }) => messageId)), calls: [] };
    watchedBatches.add(batch);
    try {
      const answer = await handler(event, ...rest);
      const { batchItemFailures, statusCode } = Object(answer);
      if (Array.isArray(batchItemFailures)) return answer;
      if (isStatusFrom(400, statusCode)) {
        const problem = `The function answered with the status ${statusCode}, so Relaybox failed the invocation to keep its records on the queue. Remove the code that turns errors into responses, such as middy's http-error-handler.`;
        logError(problem, records.length);
        throw new Error(problem);
      }
      const endedBeforeAnswer = batch.calls.filter(({ isRunning }) => !isRunning).length;
      await waitForCalls(batch.calls);
      const answeredEarly = batch.calls.length > endedBeforeAnswer;
      const kept = await idsToKeep(records, batch, answeredEarly);
      if (kept.length === 0 && !answeredEarly) return answer;
      logError(answeredEarly ? NOT_AWAITED : NO_LIST, kept.length);
      return { batchItemFailures: kept.map((itemIdentifier) => ({ itemIdentifier })) };
    } finally {
      watchedBatches.delete(batch);
    }
  };
}

async function idsToKeep(
  records: readonly SqsRecord[],
  { ids, calls }: WatchedBatch,
  answeredEarly: boolean,
): Promise<string[]> {
  const failed = await lastingFailures(calls);
  // A throw, or the failure of a record that the application has made up, may concern any of Lambda's records.
  if (failed === undefined || [...failed].some((id) => !ids.has(id))) return [...ids];

  const given = new Set(calls.flatMap((call) => call.records.map(({ messageId }) => messageId)));
  const stoppedGroups = new Set<string>();
  const kept: string[] = [];
  for (const record of records) {
    const group = fifoGroupOf(record);
    // A record that no call got was skipped on purpose, unless its turn may not have come.
    const mayBeWaiting = answeredEarly || (group !== undefined && stoppedGroups.has(group));
    const mustStay = given.has(record.messageId) ? failed.has(record.messageId) : mayBeWaiting;
    if (!mustStay) continue;
    kept.push(record.messageId);
    if (group !== undefined) stoppedGroups.add(group);
  }
  return kept;
}

/** Lambda would freeze a call that the handler has not awaited. */
async function waitForCalls(calls: readonly QueueCall[]): Promise<void> {
  do {
    await Promise.all(calls.map(({ failed }) => failed));
    // A call may be about to begin, as behind middy's hooks or after the previous one.
    await setImmediate();
  } while (calls.some(({ isRunning }) => isRunning));
}

/** The ids that failed in their last attempt. Undefined if a call has thrown, and was not repeated. */
async function lastingFailures(calls: readonly QueueCall[]): Promise<Set<string> | undefined> {
  const lasting = new Set<string>();
  for (const [place, call] of calls.entries()) {
    const failed = await call.failed;
    if (failed?.length === 0) continue;
    const open = unrepeatedIds(call, calls.slice(place + 1));
    // A throw may also have ended the handler's loop over the other records.
    if (failed === undefined && (open.size > 0 || call.records.length === 0)) return undefined;
    for (const id of failed ?? []) if (open.has(id)) lasting.add(id);
  }
  return lasting;
}

/**
 * The records of a call that no later call has tried again. A retry gives the same consumer the same body. The parts of a
 * split record share its id, but one part's success is no retry of another.
 */
function unrepeatedIds({ receiver, records }: QueueCall, later: readonly QueueCall[]): Set<string> {
  const repeated = later.filter((call) => call.receiver === receiver).flatMap((call) => call.records);
  const open = records.filter(
    ({ messageId, body }) => !repeated.some((other) => other.messageId === messageId && other.body === body),
  );
  return new Set(open.map(({ messageId }) => messageId));
}

/** @param records how many stay on the queue */
function logError(message: string, records: number): void {
  process.stderr.write(`${JSON.stringify({ level: 'ERROR', message, records })}\n`);
}
