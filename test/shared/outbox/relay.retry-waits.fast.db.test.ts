import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { STEP_LISTENER } from '../../../shared/core/steps.ts';
import type { OutgoingMessage } from '../../../shared/message/message.ts';
import type { Publisher } from '../../../shared/publish/publisher.ts';
import { createRelayWorld, type RelayWorld } from '../../support/engine/relay-world.ts';

let world: RelayWorld;
beforeAll(async () => {
  world = await createRelayWorld();
});
afterAll(() => world.stop());

/** A broker whose answers leave open whether it has a message. */
function silentAbout(ordered: boolean): Publisher {
  const publisher: Publisher<OutgoingMessage> = {
    limits: { entries: 10, callBytes: 1_000_000, ordered },
    prepare: (entry) => ({ entry, bytes: 100 }),
    send: async () => [],
    classify: () => ({ kind: 'unavailable', reason: 'nothing is known' }),
  };
  return publisher as Publisher;
}

test.each([
  { transport: 'an ordered transport', ordered: true, least: 150, most: 200 },
  { transport: 'any other', ordered: false, least: 230, most: 300 },
])('on $transport the tenth attempt comes within $most s', async ({ ordered, least, most }) => {
  const destination = `ordered-${ordered}`;
  world.destination(destination, silentAbout(ordered));
  const [id = ''] = await world.db.add([{ destination, messageType: 'order.placed', payload: {} }]);
  await world.db.update('outbox', { retry_count: 8 }, { id });
  await world.relay().run();
  const [seconds] = await world.db.secondsLeft('outbox', 'next_attempt_at_utc', { id });
  expect(seconds).toBeGreaterThan(least);
  expect(seconds).toBeLessThanOrEqual(most);
});

test('the laptop hears of the attempt, and of the wait that was stored', async () => {
  const listener = vi.fn();
  Reflect.set(globalThis, STEP_LISTENER, listener);
  onTestFinished(() => void Reflect.deleteProperty(globalThis, STEP_LISTENER));
  world.destination('told', silentAbout(false));
  const [id = ''] = await world.db.add([{ destination: 'told', messageType: 'order.placed', payload: {} }]);
  await world.db.update('outbox', { retry_count: 8 }, { id });
  await world.relay().run();
  const [step] = listener.mock.calls.flat(2);
  expect(step).toMatchObject({ kind: 'not published', id, destination: 'told', attempt: 9 });
  const [seconds = 0] = await world.db.secondsLeft('outbox', 'next_attempt_at_utc', { id });
  expect(step.waitSeconds).toBeGreaterThan(seconds - 1);
  expect(step.waitSeconds).toBeLessThanOrEqual(300);
});
