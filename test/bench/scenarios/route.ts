import assert from 'node:assert/strict';
import type pg from 'pg';
import { wakeBody } from '../../../shared/publish/waker.ts';
import { checkEffects } from '../contenders/effects.ts';
import { messageType } from '../contenders/handlers.ts';
import { records } from '../contenders/inbox.ts';
import { fillOutbox } from '../contenders/relay.ts';
import { createSide, type Side } from '../contenders/route.ts';
import { MODEL } from '../everyday/model.ts';
import { DEFAULT_INSTANCES, DEFAULT_MB } from '../lambda.ts';
import { KEYED_ROUTE, ROUTE, type Speed, type StageRow, type StageSetup } from '../report.ts';
import { chunks, payload, type Scenario, tidy, upTo } from '../scenario.ts';
import { startBroker } from '../stand-ins/broker.ts';

/** Starts a side's function, and returns the measurement of one round. */
type Contender = (side: Side) => Promise<() => Promise<Speed>>;

const ONE_TYPE = [messageType];
const FIVE_TYPES = upTo(5).map((n) => `order.step${n}`);
const WAKE = { Records: [{ messageId: 'wake', body: wakeBody(0) }] };
const FIFO_ARN = 'arn:aws:sqs:us-east-1:000000000000:orders.fifo';
const MESSAGES_PER_KEY = 5;

/** Each function of the default stack, beside one that is written by hand. */
export const scenario: Scenario = async (bench) => {
  const endpoint = await startBroker(bench, { answerMs: MODEL.queueCallMs });

  async function measure(
    setup: StageSetup,
    contender: Contender,
    { messageTypes = ONE_TYPE, fifo = false } = {},
  ): Promise<StageRow> {
    const ours = await contender(await createSide(bench, 'Relaybox', { endpoint, messageTypes, fifo }));
    const byHand = await contender(await createSide(bench, 'by hand', { endpoint, messageTypes, fifo }));
    return await bench.stage(setup, ours, byHand);
  }

  function measureIngest(
    name: string,
    batchSize: number,
    messageTypes: string[],
    keys = 0,
  ): Promise<StageRow> {
    const setup = { ...setupOf('ingest', name), batchSize };
    return measure(setup, ingest(messages, batchSize, messageTypes, keys), { messageTypes });
  }

  const [messages, handled] = [bench.size(5_000), bench.size(1_500)];
  const keys = messages / MESSAGES_PER_KEY;
  await measure({ name: 'Producer', megabytes: DEFAULT_MB.producer }, producer(bench.size(200)));
  await measure(setupOf('relay', ROUTE.relay), relay(messages));
  await measure(setupOf('relay', KEYED_ROUTE.relay), relay(messages, keys), { fifo: true });
  await measureIngest(ROUTE.ingest, 10, ONE_TYPE);
  await measureIngest(KEYED_ROUTE.ingest, 10, ONE_TYPE, keys);
  const five = await measureIngest('Ingest, for five handlers', 10, FIVE_TYPES);
  await measureIngest('Ingest, with a `batchSize` of 100', 100, ONE_TYPE);
  await measure(setupOf('handler', ROUTE.handler), handler(handled));
  await measure(setupOf('handler', KEYED_ROUTE.handler), handler(handled, handled / MESSAGES_PER_KEY));
  bench.limit('CPU of ingest for five handlers, against the function by hand', five.ratio, 'at most', 4);
};

function setupOf(stage: keyof typeof DEFAULT_INSTANCES, name: string): StageSetup {
  return { name, megabytes: DEFAULT_MB[stage], instances: DEFAULT_INSTANCES[stage] };
}

function producer(count: number): Contender {
  const events = upTo(count).map((n) => ({ ...payload, n }));
  return async ({ admin, start }) => {
    const run = await start('producer');
    return async () => {
      const speed = await run({ count, events });
      await checkEffects(admin, upTo(count));
      assert.equal(await removeWaiting(admin, 'outbox_messages'), count);
      return speed;
    };
  };
}

function relay(count: number, keys = 0): Contender {
  return async ({ admin, start }) => {
    const run = await start('relay');
    return async () => {
      await fillOutbox(admin, count, { keys });
      await tidy(admin);
      const speed = await run({ count, events: [WAKE] });
      assert.equal(await removeWaiting(admin, 'outbox_messages'), 0);
      return speed;
    };
  };
}

function ingest(count: number, batchSize: number, types: readonly string[], keys: number): Contender {
  return async ({ admin, start }) => {
    const run = await start('ingest');
    return async () => {
      await tidy(admin);
      const speed = await run({ count, events: backlog(count, batchSize, types, keys) });
      assert.equal(await removeWaiting(admin, 'inbox_messages'), count);
      // Only Relaybox has this table. Its rows would point to the deleted messages.
      await admin.query('DO $$ BEGIN TRUNCATE inbox_keys; EXCEPTION WHEN undefined_table THEN NULL; END $$');
      return speed;
    };
  };
}

function handler(count: number, keys = 0): Contender {
  return async ({ admin, start }) => {
    const fill = await start('ingest');
    const run = await start('handler');
    return async () => {
      await fill({ count, events: backlog(count, count, ONE_TYPE, keys) });
      await tidy(admin);
      const speed = await run({ count, events: [WAKE] });
      await checkEffects(admin, upTo(count));
      return speed;
    };
  };
}

/** The events of a queue whose messages have waited for a minute. With keys, it is a FIFO queue. */
function backlog(count: number, batchSize: number, types: readonly string[], keys: number): object[] {
  const attributes = { SentTimestamp: String(Date.now() - 60_000) };
  const waiting = records(count, keys, types).map((record, n) =>
    keys === 0
      ? { ...record, attributes }
      : {
          ...record,
          eventSourceARN: FIFO_ARN,
          attributes: { ...attributes, MessageGroupId: `key-${n % keys}` },
        },
  );
  return chunks(waiting, batchSize).map((Records) => ({ Records }));
}

/** Returns how many messages were unfinished. */
async function removeWaiting(admin: pg.Pool, table: string): Promise<number | null> {
  const { rowCount } = await admin.query(`DELETE FROM ${table} WHERE state IN (0, 1)`);
  return rowCount;
}
