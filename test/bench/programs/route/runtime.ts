// Stands in for Lambda's runtime, around the bundle in the current folder.
import { randomUUID } from 'node:crypto';
import { pathToFileURL } from 'node:url';
import type { Invoke } from '../../everyday/shop.ts';
import { coreShare } from '../../lambda.ts';
import { serve, timed } from '../backlog/serve.ts';

/** Long enough for one invocation to handle a whole backlog on a busy machine. */
const TIMEOUT_MS = 300_000;
/** Long enough for the throttle of wakes to forget the previous backlog. */
const REST_MS = 2_000;

const share = coreShare(Number(process.env['AWS_LAMBDA_FUNCTION_MEMORY_SIZE']));
const pauseMs = Number(process.env['PAUSE_MS']);

// Wakes are throttled by the clock, so a function with a whole core would send fewer than on Lambda. Instead of waiting,
// the clock is set after each invocation to the time at which the next would start there.
let offsetMs = 0;
const wallClock = Date.now;
const monotonicClock = performance.now.bind(performance);
Date.now = () => wallClock() + Math.round(offsetMs);
performance.now = () => monotonicClock() + offsetMs;

const { handler }: { handler: Invoke } = await import(pathToFileURL('index.mjs').href);

async function invoke(event: unknown): Promise<void> {
  const startedAt = performance.now();
  const cpuBefore = process.cpuUsage();
  await handler(event, {
    awsRequestId: randomUUID(),
    functionName: 'bench',
    getRemainingTimeInMillis: () => startedAt + TIMEOUT_MS - performance.now(),
  });
  const { user, system } = process.cpuUsage(cpuBefore);
  const throttledMs = (user + system) / 1000 / share;
  const elapsedMs = performance.now() - startedAt;
  offsetMs += throttledMs + pauseMs - elapsedMs;
}

serve(({ events = [] }) => {
  offsetMs += REST_MS;
  return timed(async () => {
    for (const event of events) await invoke(event);
  });
});
