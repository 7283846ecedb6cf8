/**
 * A history of tenants' plain and ordered messages, which the ledger of keyed jobs cannot hold. Two workers make small
 * claims. The seed does not fix where they enter the ring, so each check holds for every start.
 */
import { expect } from 'vitest';
import type { ClaimedInboxMessage, ClaimResult } from '../../../shared/inbox/store/store.ts';
import type { EngineDatabase, EngineInstance } from '../../support/engine/test-engine.ts';
import { secondsFromNow } from '../../support/engine/values.ts';
import { claimRequest, inboxRow } from '../../support/inbox-rows.ts';
import { LONG_MS } from '../../support/patience.ts';
import { waitSeconds } from './producers.ts';
import { QUARTER_MS } from './times.ts';
import { LIMITS, World } from './world.ts';

const STEPS = 250;
const [CAPPED, BATCHED] = ['hook', 'feed'];
const CAP = 2;
const TENANTS = ['acme', 'bolt', 'cask', 'dune', undefined];

interface Entry {
  readonly id: string;
  readonly messageType: string;
  readonly tenant: string | undefined;
  readonly partitionKey: string | null;
  dueAt: number;
  isRunning?: boolean;
  /** It has lost a lease, so only the first statement of a claim can take it. */
  isSuspect?: boolean;
}

interface Worker {
  readonly instance: EngineInstance;
  /** Each is one message, or those of one key. */
  tasks: ClaimedInboxMessage[][];
  /** For each tenant and kind that waits, those that this worker has served meanwhile. */
  passed: Map<string, string[]>;
}

const placeOf = ({ tenant, partitionKey }: Entry) => `${tenant} ${partitionKey ? 'with' : 'without'} a key`;

class History {
  readonly #world: World;
  readonly #workers: Worker[];
  /** The unfinished messages, oldest first. */
  #entries: Entry[] = [];

  constructor(world: World) {
    this.#world = world;
    this.#workers = [this.#newWorker(), this.#newWorker()];
  }

  async play(): Promise<void> {
    const world = this.#world;
    for (let step = 0; step < STEPS; step++) {
      const [worker, dice] = [world.pick(this.#workers), world.below(100)];
      if (dice < 14) await this.#add();
      else if (dice < 58) await this.#claim(worker, world.pick([CAPPED, CAPPED, BATCHED]));
      else if (dice < 82) await this.#finish(worker);
      else if (dice < 94) await this.#giveUp(worker);
      else if (dice < 96) await this.#kill(worker);
      else await world.advance((1 + world.below(3)) * QUARTER_MS);
    }
    await this.#kill(this.#workers[0]);
    await world.advance(4 * QUARTER_MS);
    const [, last] = this.#workers;
    do {
      while (last.tasks.length > 0) await this.#finish(last);
      for (const messageType of [CAPPED, BATCHED]) await this.#claim(last, messageType, 50);
    } while (last.tasks.length > 0);
    expect(this.#entries, 'unfinished').toEqual([]);
    expect(await world.db.count('keys'), 'keys').toBe(0);
  }

  async end(): Promise<void> {
    await Promise.all(this.#workers.map(({ instance }) => instance.end()));
  }

  #newWorker(): Worker {
    return { instance: this.#world.db.instance(), tasks: [], passed: new Map() };
  }

  /** Tenants and types share the keys. */
  async #add(): Promise<void> {
    const world = this.#world;
    const messageType = world.pick([CAPPED, BATCHED]);
    const partitionKey = world.oneIn(2) ? null : `k${world.below(12)}`;
    const tenants = [world.pick(TENANTS), world.pick(TENANTS)];
    const rows = [0, 0, 1].map((n) => inboxRow({ messageType, partitionKey, tenant: tenants[n] }));
    await world.db.inbox.ingest(rows);
    for (const { externalMessageId: id, tenant } of rows)
      this.#entries.push({ id, messageType, tenant, partitionKey, dueAt: world.ledger.now });
    world.note(`add: ${tenants.map(String)} to ${messageType}, under ${partitionKey}`);
  }

  #entryOf({ externalMessageId }: ClaimedInboxMessage): Entry {
    return this.#entries.find(({ id }) => id === externalMessageId) ?? expect.fail('It has already ended');
  }

  #lineOf(entry: Entry): Entry[] {
    return entry.partitionKey
      ? this.#entries.filter((each) => each.partitionKey === entry.partitionKey)
      : [entry];
  }

  #runningOf({ messageType, tenant }: Entry): number {
    if (messageType !== CAPPED || tenant === undefined) return 0;
    return this.#entries.filter(
      (each) => each.isRunning && each.messageType === CAPPED && each.tenant === tenant,
    ).length;
  }

  /** When the entry may be claimed. Infinity if it waits for another message to end. */
  #freeAt(entry: Entry): number {
    const line = this.#lineOf(entry);
    if (line[0] !== entry || line.some(({ isRunning }) => isRunning) || this.#runningOf(entry) >= CAP)
      return Infinity;
    return Math.max(entry.dueAt, this.#world.ledger.heldUntil(entry));
  }

  async #claim(worker: Worker, messageType: string, limit = 1 + this.#world.below(3)): Promise<void> {
    const world = this.#world;
    const { inbox } = worker.instance;
    const ofType = this.#entries.filter((entry) => entry.messageType === messageType);
    const claimable = ofType.filter((entry) => this.#freeAt(entry) <= world.ledger.now);
    const size =
      messageType === CAPPED ? { limit, tenants: { maxPerTenant: CAP } } : { limit: 4 * limit, perKey: 4 };
    const request = claimRequest({ messageType, leaseMs: LONG_MS, maxRetries: 1_000, ...size });
    if (claimable.length > 0) expect(await inbox.secondsToNextDue(request), 'the wake for due work').toBe(0);

    const result = await inbox.claim(request);
    const claimed = result.messages.map((message) => this.#entryOf(message));
    world.note(`claim: ${claimed.map(placeOf).join(', ')} of ${messageType}`);
    expect(claimed.length > 0, 'a claim finds what may run').toBe(claimable.length > 0);
    for (const task of Map.groupBy(result.messages, ({ lockToken }) => lockToken).values()) {
      this.#expectTask(task, claimable);
      worker.tasks.push(task);
    }
    for (const entry of claimed) entry.isRunning = true;
    for (const entry of claimed) expect(this.#runningOf(entry), 'the cap').toBeLessThanOrEqual(CAP);
    // Without a cap, a worker may reuse a slow walk, so its round would depend on the machine's speed.
    if (messageType === CAPPED) this.#expectRound(worker, result, claimable);
    if (claimed.length > 0) return;

    const seconds = (await inbox.secondsToNextDue(request)) ?? Infinity;
    const nextAt = Math.min(...ofType.map((entry) => this.#freeAt(entry)));
    expect(seconds, 'the wake after an empty claim').toBeGreaterThan(0);
    expect(seconds, 'the wake after an empty claim').toBeLessThanOrEqual(
      (nextAt - world.ledger.now) / 1000 + 1,
    );
  }

  /** A task begins with a head that may run. The rest follows it in its key, and has its tenant. */
  #expectTask(task: readonly ClaimedInboxMessage[], claimable: readonly Entry[]): void {
    const entries = task.map((message) => this.#entryOf(message));
    const [head] = entries;
    expect(claimable, 'what may run').toContain(head);
    expect(entries, "a key's order").toEqual(this.#lineOf(head).slice(0, task.length));
    for (const { tenant, messageType } of task)
      expect([tenant, messageType], "a task's tenant and type").toEqual([head.tenant, head.messageType]);
  }

  /** While a tenant waits, a worker serves no other of its kind twice. */
  #expectRound(worker: Worker, { messages, alone }: ClaimResult, claimable: readonly Entry[]): void {
    const before = worker.passed;
    const served = messages.map((message) => this.#entryOf(message));
    // The claim after a suspect goes out of turn.
    const isOutOfTurn = before.has('suspect');
    worker.passed = new Map(alone ? [['suspect', []]] : []);
    if (alone || isOutOfTurn) return;
    for (const [place, own] of Map.groupBy(claimable, placeOf)) {
      // One of its messages of the other kind may have used up its cap.
      if (served.some(({ tenant }) => tenant === own[0].tenant) || own.some(({ isSuspect }) => isSuspect))
        continue;
      const rivals = served.filter(({ partitionKey }) => !partitionKey === !own[0].partitionKey).map(placeOf);
      const earlier = before.get(place) ?? [];
      for (const rival of rivals) expect(earlier, `the round, while ${place} waits`).not.toContain(rival);
      worker.passed.set(place, [...earlier, ...rivals]);
    }
  }

  #takeTask({ tasks }: Worker): ClaimedInboxMessage[] | undefined {
    return tasks.splice(this.#world.below(Math.max(1, tasks.length)), 1)[0];
  }

  async #finish(worker: Worker): Promise<void> {
    const { inbox } = worker.instance;
    const task = this.#takeTask(worker);
    if (!task) return;
    const transaction = await inbox.begin(LIMITS);
    const marked = await inbox.commitProcessed?.(transaction, task).finally(() => transaction.rollback());
    expect(marked, 'the mark').toBeDefined();
    const ended = task.map((message) => this.#entryOf(message));
    this.#entries = this.#entries.filter((entry) => !ended.includes(entry));
    this.#world.note(`finish: ${placeOf(ended[0])}`);
  }

  /** The task's first message is retried, or holds its tenant. The others go back. */
  async #giveUp(worker: Worker): Promise<void> {
    const world = this.#world;
    const { inbox } = worker.instance;
    const task = this.#takeTask(worker);
    if (!task) return;
    const [message, ...followers] = task;
    const entry = this.#entryOf(message);
    const holds = entry.tenant !== undefined && world.oneIn(2);
    const retryInSeconds = holds || world.oneIn(2) ? 0 : waitSeconds(world);
    if (holds) await world.holdTenant(message, waitSeconds(world));
    const failure = { message, reason: 'no', retryInSeconds, ...(holds && { throttles: 1, refund: true }) };
    await inbox.markFailed([failure], claimRequest());
    await inbox.release(followers);
    for (const each of task) this.#entryOf(each).isRunning = false;
    Object.assign(entry, { dueAt: world.ledger.now + retryInSeconds * 1000, isSuspect: false });
    world.note(`${holds ? 'hold' : 'retry'}: ${placeOf(entry)} of ${entry.messageType}`);
  }

  /** Its leases run out, and a new process takes its place. */
  async #kill(worker: Worker): Promise<void> {
    const { db } = this.#world;
    const expired = { locked_until_utc: secondsFromNow(-1) };
    for (const message of worker.tasks.flat()) {
      await db.update('inbox', expired, { id: message.rowId });
      if (message.partitionKey) await db.update('keys', expired, { partition_key: message.partitionKey });
      Object.assign(this.#entryOf(message), { isRunning: false, isSuspect: true });
    }
    await worker.instance.end();
    Object.assign(worker, this.#newWorker());
    this.#world.note('kill');
  }
}

/** Returns what has happened. If a check fails, it throws, and names the last events. */
export function playTurns(db: EngineDatabase, seed: number): Promise<string[]> {
  return World.play(db, seed, 'some', async (world) => {
    const history = new History(world);
    await history.play().finally(() => history.end());
  });
}
