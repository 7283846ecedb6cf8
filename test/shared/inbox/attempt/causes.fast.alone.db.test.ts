import { trace } from '@opentelemetry/api';
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
import { afterAll, beforeEach, describe, expect, test } from 'vitest';
import { Deadline } from '../../../../shared/core/deadline.ts';
import {
  DatabaseUnavailable,
  NotYet,
  Rejected,
  Throttled,
  Unavailable,
  WrongReturn,
} from '../../../../shared/core/errors.ts';
import { CAUSES } from '../../../../shared/inbox/attempt/causes.ts';
import { hang, stopClock } from '../../../support/clock.ts';
import { engine } from '../../../support/engine/engine.ts';
import { handlingOn } from '../../../support/engine/handling.ts';
import { handleTypes } from '../../../support/handle-types.ts';
import { inboxRow } from '../../../support/inbox-rows.ts';
import { recorder } from '../../../support/recorder.ts';

const db = await engine.createDatabase();
const spans = new InMemorySpanExporter();
beforeEach(async () => {
  trace.setGlobalTracerProvider(
    new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter: spans })] }),
  );
  spans.reset();
  await db.clear();
  return () => trace.disable();
});
afterAll(() => db.drop());

const LIMIT_MS = 60_000;
const throwing = (error: unknown) => () => Promise.reject(error);
const firstTime = (effect) => {
  let done = false;
  return () => {
    if (done) return undefined;
    done = true;
    return effect();
  };
};

/**
 * How each cause is brought about, and what must then be seen. `bad` is what the handler does if its messages include
 * the bad one. A batch has a good message behind it. `cut` says whether `onLeaseLost: 'fail'` refuses a retry,
 * and lists what else then happens.
 */
const cases = {
  'no connection': {
    arrange() {
      const refuse = firstTime(throwing(new Error('too many connections')));
      return { store: { begin: (limits) => refuse() ?? db.inbox.begin(limits) } };
    },
    kind: 'unavailable',
    alone: ['handled', 'it ran again', 'a slot closed'],
    inBatch: ['handled', 'handled', 'it ran again', 'a slot closed'],
    cut: false,
  },
  'database down': {
    arrange: () => ({ bad: throwing(new Error('reset')), store: { reachable: async () => false } }),
    kind: 'unavailable',
    alone: ['released', 'the run ended'],
    inBatch: ['released', 'released', 'the run ended'],
    cut: ['the run ended'],
  },
  'connection lost': {
    arrange: () => ({ bad: throwing(new DatabaseUnavailable('The connection failed')) }),
    kind: 'failed',
    alone: ['waits for a retry'],
    inBatch: ['waits for a retry', 'handled', 'the batch was halved'],
    cut: true,
  },
  'disk full': {
    arrange: () => ({ bad: throwing(new Error('wrapped', { cause: { number: 1105 } })) }),
    kind: 'failed',
    alone: ['refunded', 'the type is unavailable'],
    inBatch: ['refunded', 'released', 'the batch was halved', 'the type is unavailable'],
    cut: ['the type is unavailable'],
  },
  'not started': {
    arrange: () => ({ keepLeased: (_messages, _asked, work) => work(() => AbortSignal.abort()) }),
    kind: 'interrupted',
    alone: ['released'],
    inBatch: ['released', 'released'],
    cut: false,
  },
  'key locked': {
    arrange() {
      const timeout = Object.assign(new Error('canceling statement due to lock timeout'), { code: '55P03' });
      return { bad: firstTime(throwing(timeout)), hasShortLockWaits: true };
    },
    kind: undefined,
    alone: ['handled', 'it ran again'],
    inBatch: ['handled', 'handled', 'it ran again'],
    cut: false,
  },
  shutdown: {
    arrange() {
      const [skip, stop] = [stopClock(), new AbortController()];
      const bad = () => {
        stop.abort();
        skip(1_000);
        return hang();
      };
      return { bad, signal: stop.signal, drainMs: 1_000 };
    },
    kind: 'interrupted',
    alone: ['released'],
    inBatch: ['released', 'released'],
    cut: true,
  },
  'cut short': {
    arrange() {
      const lease = new AbortController();
      const bad = () => {
        lease.abort();
        return hang();
      };
      return { bad, keepLeased: (_messages, _asked, work) => work(() => lease.signal) };
    },
    kind: 'interrupted',
    alone: ['released'],
    inBatch: ['separated', 'separated'],
    cut: true,
  },
  'timed out': {
    arrange() {
      const skip = stopClock();
      const bad = () => {
        skip(LIMIT_MS);
        return hang();
      };
      return { bad };
    },
    kind: 'failed',
    alone: ['waits for a retry'],
    inBatch: ['separated', 'separated'],
    cut: true,
  },
  'service hung': {
    arrange() {
      const skip = stopClock();
      const bad = () => {
        skip(LIMIT_MS - 500);
        throw new Unavailable('payments');
      };
      return { bad };
    },
    kind: 'failed',
    alone: ['refunded', 'the type is unavailable'],
    inBatch: ['separated', 'separated'],
    cut: true,
  },
  'service down': {
    arrange: () => ({ bad: throwing(new Unavailable('payments')) }),
    kind: 'failed',
    alone: ['refunded', 'the type is unavailable'],
    inBatch: ['refunded', 'released', 'the batch was halved', 'the type is unavailable'],
    cut: false,
  },
  throttled: {
    arrange: () => ({ bad: throwing(new Throttled(600)) }),
    kind: 'failed',
    alone: ['refunded', 'the type is held'],
    inBatch: ['refunded', 'refunded', 'the type is held'],
    cut: false,
  },
  'tenant throttled': {
    arrange: () => ({ tenant: 'acme', bad: throwing(new Throttled(600, { scope: 'tenant' })) }),
    kind: 'failed',
    alone: ['refunded', 'the tenant is held'],
    inBatch: ['refunded', 'released', 'the batch was halved', 'the tenant is held'],
    cut: false,
  },
  'not yet': {
    arrange: () => ({ bad: throwing(new NotYet(600, { maxTimes: 1 })) }),
    kind: undefined,
    alone: ['refunded'],
    inBatch: ['refunded', 'handled', 'it ran again'],
    cut: false,
  },
  deadlock: {
    arrange: () => ({ bad: throwing(Object.assign(new Error('deadlock detected'), { code: '40P01' })) }),
    kind: 'failed',
    alone: ['waits for a retry'],
    inBatch: ['waits for a retry', 'handled', 'the batch was halved'],
    cut: false,
  },
  error: {
    arrange: () => ({ bad: throwing(new Error('a bug')) }),
    kind: 'failed',
    alone: ['waits for a retry'],
    inBatch: ['waits for a retry', 'handled', 'the batch was halved'],
    cut: false,
  },
  rejected: {
    arrange: () => ({ bad: throwing(new Rejected('no such order')) }),
    kind: 'rejected',
    alone: ['Failed'],
    inBatch: ['Failed', 'handled', 'the batch was halved'],
    cut: false,
  },
  refused: {
    arrange: () => ({ bad: throwing(new WrongReturn('The handler returned an error')) }),
    kind: 'rejected',
    alone: ['Failed'],
    inBatch: ['Failed', 'handled', 'the batch was halved'],
    cut: false,
  },
  'partly committed': {
    arrange: () => ({ bad: ({ tx }) => tx.query('COMMIT', []) }),
    kind: 'rejected',
    alone: ['Failed'],
    inBatch: ['Failed', 'Failed'],
    cut: false,
  },
};

/** Handles one claim of these messages. Returns what became of each, and then what happened to their type and the run. */
async function handleOnce(ids: readonly string[], arrange, options = {}): Promise<string[]> {
  const { bad = () => undefined, store, tenant, ...arranged } = arrange();
  await db.inbox.ingest(ids.map((externalMessageId) => inboxRow({ externalMessageId, tenant })));
  const telemetry = recorder();
  let claims = 0;
  const claim = async (request) =>
    ++claims === 1 ? await db.inbox.claim(request) : { messages: [], alone: false, nextTypes: [] };
  const handler = (input, tools) => [input].flat().some(({ id }) => id === 'bad') && bad(tools);
  const report = await handleTypes({
    store: { ...db.inbox, ...store, claim },
    messageType: 'order.placed',
    batched: ids.length > 1 || undefined,
    handler: handlingOn(db).bind(handler),
    retry: { firstSeconds: 600 },
    deadline: Deadline.in(LIMIT_MS),
    marginMs: 0,
    telemetry,
    ...arranged,
    ...options,
  });
  const rows = await db.rows('inbox');
  const [lane] = await db.rows('inboxLanes');
  const logged = (text: string) => telemetry.lines.some((line) => line.includes(text));
  const halved = logged('its halves run separately');
  return [
    ...ids.map((id) => fateOf(rows.find((row) => row.external_message_id === id))),
    halved && 'the batch was halved',
    !halved && spans.getFinishedSpans().length > 1 && 'it ran again',
    logged('parallelism was reduced') && 'a slot closed',
    logged('The message type is throttled') && 'the type is held',
    logged('A tenant is throttled') && 'the tenant is held',
    lane?.failures > 0 && 'the type is unavailable',
    report.unavailable !== undefined && 'the run ended',
  ].filter((fact) => fact !== false);
}

function fateOf({ state, retry_count: attempts, last_error: error }): string {
  if (state === 1) return 'still leased';
  if (state === 2) return 'handled';
  if (state === 3) return error.includes("onLeaseLost is 'fail'") ? 'not retried' : 'Failed';
  if (attempts > 0) return 'waits for a retry';
  if (error === null) return 'released';
  return error.startsWith('Its batch of') ? 'separated' : 'refunded';
}

test('every cause has a case', () => {
  expect(Object.keys(cases)).toEqual(Object.keys(CAUSES));
});

describe.each(Object.entries(cases))('after the cause "%s"', (_, { arrange, kind, alone, inBatch, cut }) => {
  test(`a message alone: ${alone.join(', ')}, and its span says ${kind ?? 'no error'}`, async () => {
    expect(await handleOnce(['bad'], arrange)).toEqual(alone);
    expect(spans.getFinishedSpans()[0]?.attributes['error.type']).toBe(kind);
  });

  test(`a batch: ${inBatch.join(', ')}`, async () => {
    expect(await handleOnce(['bad', 'good'], arrange)).toEqual(inBatch);
  });

  test(`onLeaseLost: 'fail' ${cut ? 'refuses a retry' : 'changes nothing'}`, async () => {
    expect(await handleOnce(['bad'], arrange, { onLeaseLost: 'fail' })).toEqual(
      cut ? ['not retried', ...(cut === true ? [] : cut)] : alone,
    );
  });
});

test('a message that times out after it was halved out of its batch is not blamed yet', async () => {
  const arrange = () => {
    const [fail, { bad: timeOut }] = [firstTime(throwing(new Error('a bug'))), cases['timed out'].arrange()];
    return { bad: () => fail() ?? timeOut() };
  };
  expect(await handleOnce(['bad', 'good'], arrange)).toEqual([
    'separated',
    'released',
    'the batch was halved',
  ]);
});
