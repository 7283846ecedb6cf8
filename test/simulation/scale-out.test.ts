import { describe, expect, it } from 'vitest';
import type { Settings } from './settings.ts';
import { simulate } from './simulate.ts';
import type { Step } from './steps.ts';

const step = (name: Step['step'], fields: object, afterMs = 0): Step => ({ step: name, afterMs, ...fields });
const backlog = (fields: object = {}, afterMs = 0) =>
  step('send a backlog of jobs', { type: 'mailed', count: 120, ...fields }, afterMs);

/** No sweep helps. Every oracle must hold, so the instances stay within the cap, and the wakes end when the work does. */
async function scalingOf(steps: readonly Step[], settings: Partial<Settings> = {}) {
  const all = { maxConcurrency: 8, sweepSeconds: 3600, ...settings } as const;
  const { violations, scaling } = await simulate({ chance: 1, steps, settings: all });
  expect(violations).toEqual([]);
  return scaling;
}

describe('one wake is enough to start every instance', () => {
  const outage = step('service outage', { type: 'mailed', how: 'refuses', seconds: 20 });
  it.each<[string, Step[], Partial<Settings>?]>([
    ['after one large add', [backlog()]],
    ['after a resume', [step('pause', { lane: 'mailed', seconds: 20 }), backlog()]],
    ['after an outage', [outage, backlog()]],
    ['with many keys', [backlog({ keys: 60 })]],
    ['in a function with several types', [backlog({ type: 'placed' })]],
    ['with one slot each', [backlog({ count: 40 })], { handlerParallelism: 1 }],
  ])('%s', async (_, steps, settings) => {
    expect((await scalingOf(steps, settings)).instances).toBeGreaterThanOrEqual(8);
  });
});

describe('a run sends no extra wake', () => {
  const fault = (how: string) => step('service outage', { type: 'mailed', how, seconds: 200 });
  const oneSlot = { handlerParallelism: 1 } as const;
  it.each<[string, Step[], Partial<Settings>?]>([
    ['without the variable', [backlog({ count: 40 })], { maxConcurrency: 'unset' }],
    ['for slow messages that fill its slots', [backlog({ count: 4 }), backlog({ count: 4 }, 20_000)]],
    ['for a single key', [backlog({ count: 12, keys: 1 })], oneSlot],
    ['for a type with a rate', [backlog({ count: 40 })], { limited: 'mailed', rate: '14 a second' }],
    ['for a paused type', [backlog({ count: 1 }), backlog({ count: 1 }, 10_000), ...pausedBehind()], oneSlot],
    ['while a service hangs', [fault('hangs'), backlog({ count: 2 })], oneSlot],
  ])('%s', async (_, steps, settings) => {
    expect((await scalingOf(steps, settings)).extraWakes).toBe(0);
  });
});

/** One more message arrives during a pause that begins while the slot is busy. */
function pausedBehind(): Step[] {
  return [step('pause', { lane: 'mailed', seconds: 20 }, 300), backlog({ count: 1 })];
}
