import assert from 'node:assert/strict';
import type pg from 'pg';
import { wakeBody } from '../../../shared/publish/waker.ts';
import { checkEffects } from '../contenders/effects.ts';
import { messageType } from '../contenders/handlers.ts';
import { records } from '../contenders/inbox.ts';
import { fillOutbox } from '../contenders/relay.ts';
import { createSide, type Side } from '../contenders/route.ts';
import { INGEST_INSTANCES, MAX_CONCURRENCY } from '../everyday/cloud.ts';
import { MODEL } from '../everyday/model.ts';
import { DEFAULT_MB } from '../lambda.ts';
import { ROUTE, type Speed, type StageRow, type StageSetup } from '../report.ts';
import { chunks, payload, type Scenario, tidy, upTo } from '../scenario.ts';
import { startBroker } from '../stand-ins/broker.ts';

/** Starts a side's function, and returns the measurement of one round. */
type Contender = (side: Side) => Promise<() => Promise<Speed>>;

const ONE_TYPE = [messageType];
const FIVE_TYPES = upTo(5).map((n) => `order.step${n}`);
const WAKE = { Records: [{ messageId: 'wake', body: wakeBody(0) }] };

/** Each function of the default stack, beside one that is written by hand. */
export const scenario: Scenario = async (bench) => {
  const endpoint = await startBroker(bench, { answerMs: MODEL.queueCallMs });

  async function measure(
    setup: StageSetup,
    contender: Contender,
    messageTypes: readonly string[] = ONE_TYPE,
  ): Promise<StageRow> {
    const ours = await contender(await createSide(bench, 'Relaybox', { endpoint, messageTypes }));
    const byHand = await contender(await createSide(bench, 'by hand', { endpoint, messageTypes }));
    return await bench.stage(setup, ours, byHand);
  }

  function measureIngest(name: string, batchSize: number, types: readonly string[]): Promise<StageRow> {
    const setup = { name, megabytes: DEFAULT_MB.ingest, instances: INGEST_INSTANCES, batchSize };
    return measure(setup, ingest(bench.size(5_000), batchSize, types), types);
  }

  await measure({ name: 'Producer', megabytes: DEFAULT_MB.producer }, producer(bench.size(200)));
  // The relay wakes no further instances.
  await measure({ name: ROUTE.relay, megabytes: DEFAULT_MB.relay, instances: 1 }, relay(bench.size(5_000)));
  await measureIngest(ROUTE.ingest, 10, ONE_TYPE);
  const five = await measureIngest('Ingest, for five handlers', 10, FIVE_TYPES);
  await measureIngest('Ingest, with a `batchSize` of 100', 100, ONE_TYPE);
  await measure(
    { name: ROUTE.handler, megabytes: DEFAULT_MB.handler, instances: MAX_CONCURRENCY },
    handler(bench.size(1_500)),
  );
  bench.limit('CPU of ingest for five handlers, against the function by hand', five.ratio, 'at most', 4);
};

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

function relay(count: number): Contender {
  return async ({ admin, start }) => {
    const run = await start('relay');
    return async () => {
      await fillOutbox(admin, count);
      await tidy(admin);
      const speed = await run({ count, events: [WAKE] });
      assert.equal(await removeWaiting(admin, 'outbox_messages'), 0);
      return speed;
    };
  };
}

function ingest(count: number, batchSize: number, types: readonly string[]): Contender {
  return async ({ admin, start }) => {
    const run = await start('ingest');
    return async () => {
      await tidy(admin);
      const speed = await run({ count, events: backlog(count, batchSize, types) });
      assert.equal(await removeWaiting(admin, 'inbox_messages'), count);
      return speed;
    };
  };
}

function handler(count: number): Contender {
  return async ({ admin, start }) => {
    const fill = await start('ingest');
    const run = await start('handler');
    return async () => {
      await fill({ count, events: backlog(count, count, ONE_TYPE) });
      await tidy(admin);
      const speed = await run({ count, events: [WAKE] });
      await checkEffects(admin, upTo(count));
      return speed;
    };
  };
}

/** The events of a queue whose messages have waited for a minute. */
function backlog(count: number, batchSize: number, types: readonly string[]): object[] {
  const attributes = { SentTimestamp: String(Date.now() - 60_000) };
  const waiting = records(count, 0, types).map((record) => ({ ...record, attributes }));
  return chunks(waiting, batchSize).map((Records) => ({ Records }));
}

/** Returns how many messages were unfinished. */
async function removeWaiting(admin: pg.Pool, table: string): Promise<number | null> {
  const { rowCount } = await admin.query(`DELETE FROM ${table} WHERE state IN (0, 1)`);
  return rowCount;
}
