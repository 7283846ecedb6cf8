import assert from 'node:assert/strict';
import { Deadline } from '../../../../../shared/core/deadline.ts';
import { addToInbox } from '../../../../../shared/inbox/add/add.ts';
import type { FullInboxStore } from '../../../../../shared/inbox/store/store.ts';
import type { Gauge } from '../../../../../shared/operations/causes/cause.ts';
import { CauseWatch } from '../../../../../shared/operations/causes/watch.ts';
import { maintain } from '../../../../../shared/operations/maintain.ts';
import { operate } from '../../../../../shared/operations/operate.ts';
import type { EngineOperations } from '../../../../../shared/operations/port/port.ts';
import type { Box } from '../../../../../shared/operations/responses/index.ts';
import { runRelay } from '../../../../../shared/outbox/relay.ts';
import { relayDefaults } from '../../../../../shared/outbox/relay-options.ts';
import type { FullOutboxStore } from '../../../../../shared/outbox/store/store.ts';
import { begin, claim } from '../../../../../shared/store-suite/inbox/harness.ts';
import { nullPublisher } from '../../../../bench/contenders/relay.ts';
import { recorder } from '../../../../support/recorder.ts';

/** What a job runs on. */
export interface Workers extends EngineOperations {
  readonly outbox: FullOutboxStore;
  readonly inbox: FullInboxStore;
}

/** Does something to a scene of the given size. */
export type Job = (workers: Workers, size: number) => Promise<unknown>;

/** The lane of a scene that has only one. */
export const LANE = 'lane-0';

export const laneIn = (box: Box) => (box === 'outbox' ? { destination: LANE } : { messageType: LANE });

export function command(request: object): Job {
  return ({ operations }) => operate(operations, request);
}

/** Runs a command page after page. It must change `size` messages, or as many as `pages` hold. */
export function inPages(request: object, pages = Number.POSITIVE_INFINITY): Job {
  return async ({ operations }, size) => {
    let changed = 0;
    for (let after: string | null | undefined; after !== null && changed < pages * 1000;) {
      const answer = await operate(operations, { ...request, all: true, limit: 1000, after });
      assert('changed' in answer && 'next' in answer);
      changed += answer.changed.length;
      after = answer.next;
    }
    assert.equal(changed, Math.min(size, pages * 1000));
  };
}

/** The first two pages of a list. */
export function list(request: object, found = 100): Job {
  return async ({ operations }) => {
    const first = await operate(operations, { command: 'list', ...request });
    assert('messages' in first);
    assert.equal(first.messages.length, found);
    if (first.next) await operate(operations, { command: 'list', ...request, after: first.next });
  };
}

/** A trace that reads 300 rows of each stretch, and must say that it stopped early. */
export function trace(id: string, found: number): Job {
  return async ({ operations }) => {
    const answer = await operate(operations, { command: 'trace', id, rows: 300 });
    assert(answer.command === 'trace' && answer.stopped);
    assert.equal(answer.messages.length, found);
  };
}

export function purge(from: Box): Job {
  return async ({ operations }, size) => {
    let removed = 0;
    for (let more = true; more;) {
      const answer = await operate(operations, { command: 'purge', from });
      assert('removed' in answer);
      removed += answer.removed.count;
      more = answer.removed.more;
    }
    assert.equal(removed, size);
  };
}

export function maintenanceCycle(options: { readonly failedDays?: number } = {}): Job {
  return async ({ maintenance }) => {
    const report = await maintain(maintenance, {
      ...options,
      deadline: Deadline.in(600_000),
      telemetry: recorder(),
    });
    assert.deepEqual(report.failed, {});
  };
}

/** A cycle that must report so many causes. */
export function cycleWithCauses(causes: number): Job {
  return async ({ maintenance }) => {
    const telemetry = recorder();
    const watch = new CauseWatch(maintenance, { intervalSeconds: 60, lateSeconds: 300 }, 'shop');
    let gauges: Gauge[] = [];
    await maintain(maintenance, {
      deadline: Deadline.in(600_000),
      telemetry,
      async watch(figures) {
        gauges = await watch.cycle(figures, telemetry.logger);
      },
    });
    assert.deepEqual(gauges[0], { metric: 'DatabaseCause', value: 0 });
    assert.equal(gauges.filter(({ notice }) => notice).length, causes);
  };
}

/** One sweep of a relay, which must publish the expected number of messages. */
export function relay(
  expected: (size: number) => number,
  { lanes = (_size: number): number => 1, onFailedKey = 'block' as 'block' | 'skip' } = {},
): Job {
  return async ({ outbox }, size) => {
    const { settled } = await runRelay({
      store: outbox,
      destinations: new Map(Array.from({ length: lanes(size) }, (_, n) => [`lane-${n}`, nullPublisher])),
      deadline: Deadline.in(600_000),
      signal: new AbortController().signal,
      telemetry: recorder(),
      options: { ...relayDefaults, batchSize: 100, onFailedKey: () => onFailedKey },
    });
    assert.equal(settled, expected(size));
  };
}

/** A function with ten types asks which of them need a claim. */
export function survey(expected: readonly string[], onFailedKey: 'block' | 'skip' = 'block'): Job {
  return async ({ inbox }) => {
    const types = Array.from({ length: 10 }, (_, lane) => ({ messageType: `lane-${lane}`, onFailedKey }));
    const found = await inbox.surveyTypes?.('', types);
    assert.deepEqual(
      found?.flatMap(({ messageType, needsClaim }) => (needsClaim ? messageType : [])),
      expected,
    );
  };
}

/** Handles a number of messages in each lane. With 0, it checks that none is due. */
export function handler(each: number, lanes = (_size: number): number => 1): Job {
  return async ({ inbox }, size) => {
    for (let lane = 0; lane < lanes(size); lane++) {
      const request = { consumer: '', messageType: `lane-${lane}` };
      let handled = 0;
      do {
        const { messages } = await claim(inbox, { ...request, limit: 10 });
        assert.equal(messages.length > 0, each > 0);
        for (const message of messages) {
          const transaction = await begin(inbox);
          assert(await inbox.markProcessed(transaction, message));
          await transaction.commit();
        }
        handled += messages.length;
      } while (handled < each);
      await inbox.secondsToNextDue(request);
    }
  };
}

/** Adds the job keys from 1 to `count` again, without a delay. */
export function moveJobs(count: number): Job {
  return async ({ inbox }) => {
    const transaction = await begin(inbox);
    for (let n = 1; n <= count; n++)
      await addToInbox(
        (rows) => inbox.add(transaction, rows),
        { messageType: LANE, jobKey: String(n), payload: n },
        {},
      );
    await transaction.commit();
  };
}
