/** What operators see of schedules, and what their commands do to them. */
import { afterAll, afterEach, beforeEach, describe, expect, inject, test, vi } from 'vitest';
import type { Message, NewInboxMessage } from '../../../shared/index.ts';
import { inboxHandler, withTransaction } from '../../../shared/lambda/postgres/index.ts';
import { cron } from '../../../shared/schedule/index.ts';
import { testRelaybox } from '../../../shared/testing/index.ts';
import { cli } from '../../support/cli.ts';

const box = await testRelaybox({ url: inject('postgresUrl') });
let runs: string[] = [];
beforeEach(async () => {
  runs = [];
  vi.useFakeTimers({ toFake: ['Date'], now: new Date('2035-01-01T12:00Z') });
  await box.reset();
});
afterEach(() => vi.useRealTimers());
afterAll(() => box.close());

const TIMERS = 'relaybox.schedule:digest';
const key = { messageType: 'digest', jobKey: 't1' };
const request: typeof withTransaction = (work) => withTransaction(work, { context: box.context() });
const add = (more: Partial<NewInboxMessage> = {}) =>
  request(({ inbox }) => inbox.add({ ...key, payload: { zone: 'UTC' }, repeat: true, ...more }));
const ask = (...words: string[]) => cli([...words, '--url', box.url]);
const read = async (...words: string[]) => (await ask(...words)).stdout;
const change = (...words: string[]) => read(...words, '--reason', 'a test', '--yes');

const note = ({ scheduledAt }: Message) => void runs.push(String(scheduledAt?.toISOString().slice(8, 13)));
const atSeven = ({ zone }: { zone: string }) => cron('0 7 * * *', zone);
const digest = inboxHandler<{ zone: string }>({ messageType: 'digest', schedule: atSeven }, note);

async function runAfter(time: Parameters<typeof box.advance>[0], handler = digest): Promise<string[]> {
  await box.advance(time);
  await box.runUntilIdle({ handlers: [handler] });
  return [...runs];
}

async function started(more: Partial<NewInboxMessage> = {}): Promise<void> {
  await add(more);
  await runAfter('0s');
}

describe('replay', () => {
  test("refuses a schedule's timers, and replays its runs", async () => {
    await started();
    await runAfter('1d');
    const text = await change('replay', '--all', '--key', 't1', '--inbox', '--since', '30d');
    expect(text).toMatch(/1 replayed, 2 refused[\s\S]*A schedule cannot be replayed/);
    expect(await runAfter('0s')).toEqual(['02T07', '02T07']);
  });
});

describe('erase', () => {
  test.each([
    ['a type', ['--all', '--type', 'digest', '--key', 't1']],
    ['a search', ['--containing', 'ada@example.com']],
  ])('by %s reports a schedule until its cancel, and leaves no copy of its payload', async (_, selection) => {
    await started({ payload: { zone: 'UTC', to: 'ada@example.com' } });
    await runAfter('1d');
    expect(await change('erase', ...selection)).toMatch(/3 erased, 1 refused[\s\S]*inbox\.cancel/);
    await request(({ inbox }) => inbox.cancel(key));
    expect(await change('erase', ...selection)).not.toContain('refused');
    expect((await ask('find', 'ada@example.com')).stdout).not.toContain('digest');
  });
});
