import { randomUUID } from 'node:crypto';
import { afterAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { inboxHandlerFor } from '../../../../shared/lambda/functions/inbox-handler.ts';
import { ingestFor } from '../../../../shared/lambda/functions/ingest.ts';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../../shared/lambda/settings/environment.ts';
import type { SqsRecord } from '../../../../shared/message/envelope/record.ts';
import { replaceWaker } from '../../../../shared/publish/wake.ts';
import { stopClock } from '../../../support/clock.ts';
import { engine } from '../../../support/engine/engine.ts';
import { lambdaEngine } from '../../../support/engine/lambda.ts';
import { LONG_MS } from '../../../support/patience.ts';
import { createWaker } from '../../../support/waker.ts';

const TYPES = ['invoice', 'email', 'rare'];
/** At this pace, a queue's credit never runs out. */
const APART_MS = 90;

interface SentWake {
  readonly type: string;
  readonly body: string;
  readonly delaySeconds: number;
  readonly arrivesAt: number;
}

const db = await engine.createDatabase();
const context = { getRemainingTimeInMillis: () => LONG_MS };
const queueOf = (type: string) => `http://127.0.0.1:9/000000000000/${type}`;
const ingest = ingestFor(lambdaEngine)({
  settings: readSettings({
    RELAYBOX_DATABASE_URL: db.url,
    RELAYBOX_INBOX_SOURCE: 'shop',
    RELAYBOX_INBOX_WAKE_QUEUE_URLS: JSON.stringify({
      ...Object.fromEntries(TYPES.map((type) => [type, queueOf(type)])),
      // One function handles both invoices and reports.
      report: queueOf('invoice'),
    }),
  }),
});
let wakes: SentWake[];
let skip: (ms: number) => void;

beforeEach(async () => {
  await db.clear();
  skip = stopClock();
  wakes = [];
  for (const type of TYPES) {
    const waker = createWaker(async (body, delaySeconds) => {
      wakes.push({ type, body, delaySeconds, arrivesAt: Date.now() + delaySeconds * 1000 });
    });
    replaceWaker(queueOf(type), waker);
    onTestFinished(() => replaceWaker(queueOf(type), undefined));
  }
});

afterAll(async () => {
  await closeConnections();
  await db.drop();
});

function record(type: string, attributes: SqsRecord['attributes']): SqsRecord {
  const id = randomUUID();
  return {
    messageId: id,
    body: '{}',
    ...(attributes && { attributes }),
    messageAttributes: { 'relaybox-id': { stringValue: id }, 'relaybox-type': { stringValue: type } },
  };
}

const waited = (ms: number) => ({ SentTimestamp: String(Date.now() - ms) });
const times = <Item>(length: number, make: (n: number) => Item) => Array.from({ length }, (_, n) => make(n));

async function store(Records: readonly SqsRecord[]): Promise<void> {
  expect(await ingest({ Records }, context)).toEqual({ batchItemFailures: [] });
  skip(APART_MS);
}

/** Stores batches of ten invoices that have waited five seconds. */
async function storeBacklog(batches: number): Promise<void> {
  for (let batch = 0; batch < batches; batch++)
    await store(times(10, () => record('invoice', waited(5_000))));
}

const delays = () => wakes.splice(0).map(({ delaySeconds }) => delaySeconds);

describe('in a backlog', () => {
  test('twenty batches wake at once, and the rest share delayed wakes', async () => {
    await storeBacklog(30);
    expect(delays()).toEqual([...Array(20).fill(0), 1, 1]);
  });

  test('every other batch still wakes at once', async () => {
    await storeBacklog(21);
    expect(delays().at(-1)).toBe(1);
    const others: Record<string, [size: number, attributesOf: (n: number) => SqsRecord['attributes']]> = {
      'nine records': [9, () => waited(60_000)],
      'one record that is fresh': [10, (n) => waited(n === 9 ? 4_999 : 60_000)],
      "a clock that is behind the queue's": [10, () => waited(-60_000)],
      'no attributes': [10, () => undefined],
      'no time': [10, () => ({})],
      'an empty time': [10, () => ({ SentTimestamp: '' })],
    };
    for (const [name, [size, attributesOf]] of Object.entries(others)) {
      await store(times(size, (n) => record('invoice', attributesOf(n))));
      expect(delays(), name).toEqual([0]);
      await storeBacklog(1);
      expect(delays(), name).not.toContain(0);
    }
  });

  test('a rare type is woken at once beside a busy one', async () => {
    await storeBacklog(21);
    wakes = [];
    await store(times(10, (n) => record(n === 0 ? 'rare' : 'invoice', waited(60_000))));
    expect(wakes).toMatchObject([{ type: 'rare', delaySeconds: 0 }]);
  });

  test('a type that comes late gets twenty wakes at once, although it shares its function', async () => {
    await storeBacklog(25);
    wakes = [];
    for (let batch = 0; batch < 21; batch++)
      await store(times(10, (n) => record(n === 9 ? 'report' : 'invoice', waited(60_000))));
    expect(delays()).toEqual([...Array(20).fill(0), 1]);
  });

  // The 29th batch is the last that can share the first delayed wake. The 30th needs another.
  test.each([
    [29, 'standard'],
    [30, 'FIFO'],
  ])('the shared wakes alone get all %i batches of a %s queue handled', async (batches, queue) => {
    // These handlers have no wake queue, so they cannot wake themselves.
    const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url });
    const handlers = new Map(
      TYPES.map((messageType) => [
        messageType,
        inboxHandlerFor(lambdaEngine)({ messageType, settings }, ({ id }, { tx }) =>
          db.effects.write(tx, id),
        ),
      ]),
    );

    async function deliverSharedWakes(): Promise<void> {
      const arrived = wakes.filter(({ arrivesAt }) => arrivesAt <= Date.now());
      wakes = wakes.filter((wake) => !arrived.includes(wake));
      for (const { type, body, delaySeconds } of arrived) {
        if (delaySeconds > 0) await handlers.get(type)?.({ Records: [{ messageId: 'wake', body }] }, context);
      }
    }

    const ids: string[] = [];
    for (let batch = 0; batch < batches; batch++) {
      const records = times(10, (n) => {
        const group = queue === 'FIFO' && { MessageGroupId: `customer-${n}` };
        return record(n % 2 === 0 ? 'invoice' : 'email', { ...waited(60_000), ...group });
      });
      ids.push(...records.map(({ messageId }) => messageId));
      await store(records);
      await deliverSharedWakes();
    }
    while (wakes.length > 0) {
      skip(APART_MS);
      await deliverSharedWakes();
    }
    expect((await db.effects.all()).toSorted()).toEqual(ids.toSorted());
  });
});
