/**
 * How long a due message may wait, in milliseconds. Each term follows from the settings and from a documented
 * mechanism. None comes from a measurement: if a run exceeds a bound, fix the code or name the missing mechanism.
 */
import { defaults } from '../../shared/core/defaults.ts';
import { RESERVE_MS } from '../../shared/inbox/worker/limits/allowance.ts';
import { STEP_ASIDE_SECONDS } from '../../shared/inbox/worker/limits/throttle.ts';
import { relayDefaults } from '../../shared/outbox/relay-options.ts';
import { HOLD_SECONDS, handlerMs, NOT_YET, TENANT_HOLD_SECONDS } from './application.ts';
import { RESTART_MS, WAKE_CALL_MS } from './deployment.ts';
import { COLD_START_MS } from './lambda.ts';
import {
  handlerOf,
  handlerTimeouts,
  isBatched,
  maxPerTenantOf,
  POLL_SECONDS,
  RETRY,
  rateOf,
  type Settings,
} from './settings.ts';
import type { Message } from './world.ts';

/** A trailing wake, its rounding to whole seconds, and a cold start; or a host's restart and poll. */
const startMs = ({ platform }: Settings) =>
  platform === 'lambda' ? 2_000 + COLD_START_MS : RESTART_MS + POLL_SECONDS * 1000;

/** From a commit to its wake's arrival: the commit's reply, the wait of a trailing wake, and the call that sends it. */
export const wakeMs = ({ databaseMs }: Settings) => databaseMs + 1_000 + WAKE_CALL_MS;

/** Wakes that make no progress slow down to this. */
export const CALM_MS = 5_000;
const SIFT_MS = 60_000;

const longestTimeoutMs = (settings: Settings) => Math.max(...handlerTimeouts(settings)) * 1000;

const messageLeaseMs = (settings: Settings) =>
  Math.max(settings.messageLeaseSeconds, settings.lambdaTimeoutSeconds + defaults.leaseMarginSeconds) * 1000;

/** After the last fault: a call that still hangs, a lease, the wait for a probe, and a retry. */
export function recoveryMs(settings: Settings, box: 'outbox' | 'inbox'): number {
  const { bucketLeaseSeconds, probeMaxSeconds } = settings;
  const waits =
    box === 'outbox'
      ? relayDefaults.sendTimeoutMs + (bucketLeaseSeconds + probeMaxSeconds) * 1000 + CALM_MS
      : longestTimeoutMs(settings) + messageLeaseMs(settings) + defaults.breakerMaxSeconds * 1000;
  return waits + RETRY.maxSeconds * 1000;
}

/** What a lost wake adds. Hosts poll, so they need none. */
export function sweepMs({ platform, sweepSeconds }: Settings): number {
  return platform === 'lambda' ? sweepSeconds * 1000 : 0;
}

/** For a message at the head of its key, beside the messages of its destination. The length of a key does not count. */
export function publishMs(settings: Settings, beside: readonly Message[]): number {
  const { brokerMs, databaseMs, relayParallelism, probeMaxSeconds, bucketLeaseSeconds } = settings;
  const callMs = 2 * brokerMs;
  // Every set of buckets gets a slice, and its last batch can take another.
  const sessions = defaults.buckets / defaults.bucketsPerRelay + 1;
  const rotationMs = sessions * 2 * (relayDefaults.sliceMs + callMs + 10 * databaseMs);
  const heads = new Set(beside.map(({ key, id }) => key ?? id)).size;
  const flowMs = startMs(settings) + rotationMs + Math.ceil(heads / 10 / relayParallelism) * callMs;
  const poison = beside.filter((other) => looksLikeOutage(other, 'outbox'));
  if (poison.length === 0) return flowMs;
  // Poison can look like an outage. At least every second probe takes a message that no probe has tried.
  const hangs = poison.some(({ atBroker }) => atBroker === 'hangs');
  const probeMs = Math.max(probeMaxSeconds * 1000, CALM_MS) + (hangs ? relayDefaults.sendTimeoutMs : callMs);
  const isolationMs = hangs
    ? bucketLeaseSeconds * 1000 + SIFT_MS
    : (beside.length / relayParallelism) * callMs;
  return flowMs + 2 * (poison.length + 1) * probeMs + isolationMs;
}

/** For a message at the head of its key. At worst, every message of its function is handled first, one at a time. */
export function handleMs(settings: Settings, { type, tenant }: Message, all: readonly Message[]): number {
  const beside = all.filter((other) => handlerOf(other.type) === handlerOf(type));
  const count = (...kinds: Message['inHandler'][]) =>
    beside.filter(({ inHandler }) => kinds.includes(inHandler)).length;
  const attempts = settings.maxRetries + 2;
  const workMs = beside.reduce((sum, other) => {
    const runs = (other.inHandler === 'passes' ? 1 : attempts) + waitsOf(other) + halvingsOf(settings, type);
    return sum + runs * (handlerMs(other, settings) + 12 * settings.databaseMs);
  }, 0);
  // Poison can look like an outage. Probes take the newest, a middle and the oldest message in turn.
  const poison = beside.filter((other) => other.type === type && stopsItsType(other)).length;
  const probeMs = defaults.breakerMaxSeconds * 1000 + (count('stalls') > 0 ? longestTimeoutMs(settings) : 0);
  const probesMs = poison > 0 ? 6 * (poison + 1) * probeMs : 0;
  // Hanging messages hold up others only while they fill every slot, or share a batch with them.
  const slotsFull = isBatched(settings, type) || count('hangs', 'stalls') >= settings.handlerParallelism;
  const own = beside.filter(
    (other) => tenant !== undefined && other.tenant === tenant && other.type === type,
  );
  // A tenant's own also do while they fill its cap.
  const capFull = own.filter(isHanging).length >= (maxPerTenantOf(settings, type) ?? Infinity);
  const hangsMs = slotsFull || capFull ? hangingMs(settings, type, all) : 0;
  const limitsMs =
    rateMs(settings, type, beside) + holdsMs(settings, type, beside) + tenantHoldsMs(settings, own);
  return 2 * startMs(settings) + workMs + probesMs + limitsMs + hangsMs;
}

/** Each wait after `NotYet` is one more run. */
function waitsOf({ inHandler }: Message): number {
  return inHandler === 'ready later' || inHandler === 'never ready' ? NOT_YET.maxTimes : 0;
}

/** A message runs again in each half of a batch that fails, or once more after its batch has run out of time. */
function halvingsOf(settings: Settings, type: string): number {
  return isBatched(settings, type) ? Math.ceil(Math.log2(settings.mailBatch)) + 1 : 0;
}

/**
 * Every attempt of the type takes a start, and a dead worker takes one for each message that it had claimed. While all of
 * those fit into one window, only a reservation can hold up a message.
 */
function rateMs(settings: Settings, type: string, beside: readonly Message[]): number {
  const rate = rateOf(settings, type);
  if (!rate) return 0;
  const sum = (of: (message: Message) => number) =>
    (1 + halvingsOf(settings, type)) *
    beside.reduce((sum, other) => sum + (other.type === type ? of(other) : 0), 0);
  if (sum(({ claims }) => claims + 1) <= rate.max) return RESERVE_MS + startMs(settings);
  const starts = sum(
    (other) => (other.inHandler === 'passes' ? 1 : 2 * (settings.maxRetries + 3)) + waitsOf(other),
  );
  return RESERVE_MS + Math.ceil(starts / rate.max + 1) * windowMs(settings, type);
}

/** A rate's window can end with a wake. */
function windowMs(settings: Settings, type: string): number {
  const rate = rateOf(settings, type);
  return rate ? rate.perSeconds * 1000 + startMs(settings) : 0;
}

/** Messages that are always throttled hold their type in turn, until each steps aside for longer than a round of them. */
function holdsMs(settings: Settings, type: string, beside: readonly Message[]): number {
  const always = beside.filter(
    (other) => other.type === type && other.inHandler === 'always throttled',
  ).length;
  const startFreeMs = rateOf(settings, type) ? RESERVE_MS + windowMs(settings, type) : 0;
  const roundMs = always * (HOLD_SECONDS * 1000 + startMs(settings) + CALM_MS + startFreeMs);
  return roundMs * (2 + roundMs / (STEP_ASIDE_SECONDS * 1000));
}

/** A toss of a coin fails this often in a row less than once in a million. */
const TOSSES = 20;

/**
 * For a message beside its tenant's others of the type. No other tenant's hold counts. A message that is always throttled
 * goes to the back, so it holds up one that came later once more. But it goes only behind those of its kind, with or without
 * a key. Between the kinds, chance decides after each hold, so then about every second hold lets one message through.
 */
function tenantHoldsMs(settings: Settings, own: readonly Message[]): number {
  const once = own.filter(({ inHandler }) => inHandler === 'throttles its tenant once');
  const always = own.filter(({ inHandler }) => inHandler === 'always throttles its tenant');
  const otherKind = own.filter((other) => always.some(({ key }) => !key !== !other.key));
  const tosses = otherKind.length > 0 ? 2 * otherKind.length + TOSSES : 0;
  const holdMs = (seconds: number) => seconds * 1000 + startMs(settings);
  return (
    once.length * holdMs(TENANT_HOLD_SECONDS.once) +
    (2 * always.length + tosses) * holdMs(TENANT_HOLD_SECONDS.always)
  );
}

/**
 * How many of a worker's claims may serve one tenant while another waits: one whose walk came before the waiting
 * tenant's message, and the rest of the round. The other kind, with or without keys, can lead two claims in a row.
 */
export const MAX_PASSES = { tenant: 2, kind: 3 };

/** A worker may reuse a slow walk of the ring, or skip a kind that had nothing. Both last for up to 20 calls, or a second. */
export const unnoticedMs = ({ databaseMs }: Settings) => Math.min(1_000, 40 * databaseMs) + 2 * databaseMs;

const isHanging = ({ inHandler }: Message) => inHandler === 'hangs' || inHandler === 'stalls';

/** How long the hanging messages of a type's function can run in all, one after the other. */
export function hangingMs(settings: Settings, type: string, all: readonly Message[]): number {
  const hanging = all.filter((other) => handlerOf(other.type) === handlerOf(type) && isHanging(other));
  // Each attempt that counts can follow one that began too late to count.
  return hanging.length * 2 * (settings.maxRetries + 2) * longestTimeoutMs(settings);
}

/** Such a message need never end, because it can't be told from an outage while no other message passes. */
export function looksLikeOutage(message: Message, box: 'outbox' | 'inbox'): boolean {
  const { atBroker, inHandler, tenant } = message;
  if (box === 'outbox') return atBroker !== 'passes' && atBroker !== 'refused';
  return stopsItsType(message) || (inHandler === 'always throttles its tenant' && tenant !== undefined);
}

function stopsItsType({ inHandler }: Message): boolean {
  return ['unavailable', 'stalls', 'always throttled'].includes(inHandler);
}
