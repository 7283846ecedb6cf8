/** One correlation id selects messages of every type, and schedules. */
import { afterAll, afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Rejected } from '../../../shared/index.ts';
import { closeConnections } from '../../../shared/lambda/runtime/connections.ts';
import { cron } from '../../../shared/schedule/index.ts';
import { cli } from '../../support/cli.ts';
import { inboxHandler, openBox, withTransaction } from '../../support/engine/box.ts';

const box = await openBox();
let handled: string[] = [];
let isBroken = false;
afterEach(() => vi.useRealTimers());
afterEach(closeConnections);
afterAll(() => box.close());

function handle({ messageType, correlationId }): void {
  if (isBroken) throw new Rejected('no card');
  handled.push(`${messageType} ${correlationId}`);
}
const daily = { schedule: () => cron('0 7 * * *', 'UTC'), handle };
const handler = inboxHandler({ digest: daily, renew: daily, remind: { handle }, charge: { handle } });

async function handledAfter(time: Parameters<typeof box.advance>[0]): Promise<string[]> {
  handled = [];
  await box.advance(time);
  await box.runUntilIdle({ handlers: [handler] });
  return handled.sort();
}

const ofGym = (command: string, ...more: string[]) =>
  cli([
    command,
    '--all',
    '--correlation-id',
    'gym-7',
    ...more,
    '--reason',
    'left',
    '--yes',
    '--url',
    box.url,
  ]);

beforeEach(async () => {
  isBroken = false;
  vi.useFakeTimers({ toFake: ['Date'], now: new Date('2035-01-01T12:00Z') });
  await box.reset();
  for (const gym of ['gym-7', 'gym-8']) {
    const own = { correlationId: gym, payload: { owner: `owner of ${gym}` } };
    await withTransaction(
      async ({ inbox, outbox }) => {
        await inbox.add([
          { ...own, messageType: 'digest', jobKey: gym, repeat: true },
          { ...own, messageType: 'renew', jobKey: gym, repeat: true },
          { ...own, messageType: 'remind', jobKey: gym, delaySeconds: 2 * 86_400 },
          { ...own, messageType: 'charge', id: `charge/${gym}`, delaySeconds: 2 * 86_400 },
        ]);
        await outbox.add({ ...own, destination: 'mails', messageType: 'mail', delaySeconds: 9 * 86_400 });
      },
      { context: box.context() },
    );
  }
  await handledAfter('0s');
  expect(await handledAfter('1d')).toHaveLength(4);
});

test('one discard and one erase remove its jobs of several types, and its schedules', async () => {
  const early = await ofGym('erase', '--dry-run');
  expect(early.stdout).toMatch(/This is a schedule.* To end it, discard it\./);

  const discard = await ofGym('discard', '--state', 'pending');
  expect([discard.code, discard.stdout]).toEqual([0, expect.stringMatching(/^5 discarded\n.*2 schedules/s)]);
  expect((await ofGym('erase')).code).toBe(0);
  expect((await cli(['find', 'owner of gym-7', '--url', box.url])).stdout).toContain('No message found.');
  expect(await handledAfter('1d')).toEqual(['charge gym-8', 'digest gym-8', 'remind gym-8', 'renew gym-8']);
});

test('one requeue takes its Failed jobs of every type, and runs no schedule early', async () => {
  isBroken = true;
  await handledAfter('1d');
  isBroken = false;
  expect((await ofGym('requeue')).stdout).toBe('4 requeued\n');
  expect((await ofGym('requeue', '--now')).stdout).toBe('0 requeued\n');
  expect(await handledAfter('0s')).toEqual(['charge gym-7', 'digest gym-7', 'remind gym-7', 'renew gym-7']);
});

test('a replay needs more than the correlation id', async () => {
  expect((await ofGym('replay', '--inbox')).code).toBe(2);
});
