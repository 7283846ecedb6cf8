/** Keyed messages in one lane of either box, and a real worker with `onFailedKey: 'skip'` that records what it runs. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { Deadline } from '../../../../shared/core/deadline.ts';
import { silent } from '../../../../shared/core/telemetry.ts';
import { State } from '../../../../shared/message/message.ts';
import type { Box } from '../../../../shared/operations/responses/index.ts';
import { runRelay } from '../../../../shared/outbox/relay.ts';
import { relayDefaults } from '../../../../shared/outbox/relay-options.ts';
import type { Publisher } from '../../../../shared/publish/publisher.ts';
import { handlingOn } from '../../../support/engine/handling.ts';
import { failedColumns } from '../../../support/engine/operations.ts';
import type { EngineDatabase } from '../../../support/engine/test-engine.ts';
import { secondsFromNow } from '../../../support/engine/values.ts';
import { claimRequest } from '../../../support/inbox-rows.ts';
import { LONG_MS } from '../../../support/patience.ts';

/** A message's payload. */
export interface Entry {
  readonly id: string;
  readonly key: string;
  /** Its place in its key. */
  readonly n: number;
}

export function keyedBacklog(db: EngineDatabase, box: Box, random: () => number) {
  const ran: Entry[] = [];
  const inAnHour = secondsFromNow(3600);

  /** Neither the ids nor the creation times follow a key's order. */
  async function add(prefix: string, keys: number, depth: number, columns: (entry: Entry) => object) {
    const hex = () => Math.floor(random() * 2 ** 32).toString(16);
    const entries = Array.from({ length: keys * depth }, (_, at) => ({
      id: hex().padStart(8, '0') + randomUUID().slice(8),
      key: `${prefix}${at % keys}`,
      n: Math.floor(at / keys),
    }));
    const lane = box === 'outbox' ? { destination: 'orders' } : { message_type: 'order.placed' };
    await db.insertMany(
      box,
      entries.map((entry) => ({
        id: entry.id,
        ...lane,
        partition_key: entry.key,
        payload: JSON.stringify(entry),
        created_at_utc: secondsFromNow(-Math.ceil(random() * 600)),
        ...columns(entry),
      })),
    );
    return entries;
  }

  const publisher: Publisher<Entry> = {
    limits: { entries: 100, callBytes: 1e6, ordered: true },
    prepare: ({ payload }) => ({ entry: JSON.parse(payload), bytes: 10 }),
    async send(entries) {
      ran.push(...entries);
      return entries.map(() => ({ kind: 'published' }));
    },
    classify: (error) => ({ kind: 'failed', reason: String(error) }),
  };

  async function work(): Promise<void> {
    const deadline = Deadline.in(LONG_MS);
    if (box === 'inbox') {
      const handle = handlingOn(db).handlerOf(db.inbox);
      await handle<Entry>(({ payload }) => void ran.push(payload), { onFailedKey: 'skip', deadline });
      return;
    }
    await runRelay({
      store: db.outbox,
      destinations: new Map([['orders', publisher as Publisher]]),
      deadline,
      signal: new AbortController().signal,
      telemetry: silent,
      options: { ...relayDefaults, mode: 'scheduled', onFailedKey: () => 'skip' },
    });
  }

  return {
    lane: box === 'outbox' ? { destination: 'orders' } : { messageType: 'order.placed' },
    flags: box === 'outbox' ? ['--destination', 'orders'] : ['--type', 'order.placed'],
    ran,
    work,
    /** Failed messages that their keys have skipped. */
    addSkipped: (keys: number, depth: number) => add('skipped', keys, depth, () => failedColumns()),
    /** Pending messages behind heads that wait for a retry. No relay has met them yet. */
    async addStuck(keys: number, depth: number): Promise<Entry[]> {
      const entries = await add('stuck', keys, depth, ({ n }) => ({
        next_attempt_at_utc: n === 0 ? inAnHour : null,
        retry_count: n === 0 ? 1 : 0,
      }));
      // A change that selects nothing still creates the keys of its rows.
      const heads = entries.slice(0, keys);
      if (box === 'inbox') await db.operations.inbox.requeue(heads, false);
      return entries;
    },
    /** Pending messages. A worker holds the first `running` of each key, until `endLeases`. */
    async addRunning(keys: number, depth: number, running: number): Promise<Entry[]> {
      const leased = { state: State.Processing, locked_until_utc: inAnHour };
      const free = { state: State.Pending, locked_until_utc: null };
      const entries = await add('running', keys, depth, ({ n }) =>
        box === 'outbox' && n < running ? leased : free,
      );
      if (box === 'outbox') return entries;
      await db.operations.inbox.requeue(entries.slice(0, keys), false);
      const request = claimRequest({ limit: keys * running, perKey: running, leaseMs: 10 * LONG_MS });
      assert.equal((await db.inbox.claim(request)).messages.length, keys * running);
      return entries;
    },
    /** The worker dies, so its messages will run again. */
    async endLeases(): Promise<void> {
      if (box === 'inbox') await db.expireInboxLeases();
      else await db.update(box, { locked_until_utc: secondsFromNow(-1) }, { state: State.Processing });
    },
    /** The messages that have run, or still can, behind a discarded one of their key. */
    async behindHoles(): Promise<Entry[]> {
      const rows = await db.rows(box);
      const entries = rows.map(({ payload, state }) => ({
        ...(JSON.parse(String(payload)) as Entry),
        state,
      }));
      const discarded = entries.filter(({ state }) => state === State.Discarded);
      const others = entries.filter(({ state }) => state !== State.Discarded);
      return others.filter(({ key, n }) => discarded.some((hole) => hole.key === key && hole.n < n));
    },
    /** The messages that ran after a later one of their key, or twice. */
    outOfTurn(): Entry[] {
      const highest = new Map<string, number>();
      return ran.filter(({ key, n }) => {
        const isLate = n <= (highest.get(key) ?? -1);
        if (!isLate) highest.set(key, n);
        return isLate;
      });
    },
  };
}
