import { DatabaseUnavailable } from '../../shared/core/errors.ts';
import type { SqlExecutor } from '../../shared/core/executor.ts';
import { methodsOf } from '../../shared/core/methods.ts';
import { within } from '../../shared/core/time-limit.ts';
import { Claimer } from '../../shared/inbox/store/claim.ts';
import { LockedKeys } from '../../shared/inbox/store/locked-keys.ts';
import type { Identity } from '../../shared/inbox/store/new-row.ts';
import type { FullInboxStore, InboxLane } from '../../shared/inbox/store/store.ts';
import { surveyor } from '../../shared/inbox/store/survey.ts';
import type { Engine, EngineConnections } from '../../shared/lambda/runtime/engine.ts';
import type { CancelResult, OutboxRow } from '../../shared/message/message.ts';
import type { ProducerStore } from '../../shared/outbox/producer.ts';
import { MemoryInboxStore } from '../../shared/store-suite/memory/inbox-store.ts';
import { outboxHarness } from '../../shared/store-suite/memory/outbox-harness.ts';
import { MemoryOutboxStore } from '../../shared/store-suite/memory/outbox-store.ts';
import type { MemoryTransaction } from '../../shared/store-suite/memory/transaction.ts';
import { Nesting } from '../../shared/transaction/nesting.ts';
import type { Transaction, TransactionLimits } from '../../shared/transaction/transaction.ts';
import { claimStatements } from './claims.ts';
import type { Process } from './clock.ts';
import type { World } from './world.ts';

/** A handler's `tx`. */
export interface SimulatedTx {
  /** Stands for a write: `effect` runs if the transaction commits. */
  write(effect: () => void): Promise<void>;
}

export const DATABASE_FAULTS = ['down', 'loses replies', 'replies late'] as const;

/** Both drivers' limit for one statement. */
const QUERY_MS = 30_000;
const LATE_MS = 12_000;

const unused = () => Promise.reject(new Error('Simulated handlers nest no transactions'));

/** A handler's `outbox` reaches its transaction only through an executor, so its two statements are words here. */
const producer: ProducerStore<SqlExecutor> = {
  insert: async (executor, rows) =>
    new Set((await executor.query('add', [...rows])).rows.map(({ id }) => String(id))),
  cancel: async (executor, id) => (await executor.query('cancel', [id])).rows[0]?.['result'] as CancelResult,
};

/** The server's side of those statements, and of `inbox.cancel`. What they write commits with the handler's transaction. */
async function produce(world: World, transaction: MemoryTransaction, text: string, values: unknown[]) {
  if (text === 'cancel job')
    return { rows: [{ result: world.inbox.cancel(transaction, values[0] as Identity) }] };
  const harness = outboxHarness(world.outbox);
  const writing = await harness.begin();
  transaction.use(() => void writing.commit());
  void transaction.ended.promise.then(async () => {
    if (transaction.state !== 'committed') await writing.rollback();
  });
  if (text === 'cancel') return { rows: [{ result: await harness.cancel?.(writing, String(values[0])) }] };
  return {
    rows: (await writing.add(values as OutboxRow[])).flatMap(({ id, added }) => (added ? { id } : [])),
  };
}

/** One process's way to the in-memory stores. Every method of a store becomes a call over the network. */
export function simulatedEngine(world: World, process: Process): Engine<SimulatedTx> {
  const { clock, settings } = world;
  const inbox = new MemoryInboxStore(world.inbox);
  /** The server's side of each transaction. */
  const sessions = new WeakMap<object, { transaction: MemoryTransaction; idleMs: number }>();

  function call<T>(method: string, args: unknown[], run: () => Promise<T>): Promise<T> {
    const serve = async () => {
      const { how } = world.faultOf('database') ?? {};
      const strikes = how === 'down' || (how !== undefined && clock.random() < 0.3);
      if (strikes) {
        world.log(`${method}: the database ${how}`, process);
        world.upset(process, how === 'replies late' ? LATE_MS : 0);
      }
      if (how === 'down') throw new DatabaseUnavailable('The connection was refused');
      const result = await run();
      world.emit('stored', { method, args, result, process });
      world.emit('answered', method, process);
      if (strikes && how === 'loses replies') throw new DatabaseUnavailable('The connection broke');
      if (strikes) await clock.sleep(clock.between(0, LATE_MS));
      return result;
    };
    return within(QUERY_MS, () => world.call(process, settings.databaseMs, serve));
  }

  /** The server ends a transaction whose client is silent. Until then, a marked row or a receipt stays locked. */
  function onServer(argument: unknown, method: string): unknown {
    const session = sessions.get(Object(argument));
    if (session && method !== 'add') clock.outside(session.idleMs, session.transaction.rollback);
    return session?.transaction ?? argument;
  }

  function remote<Store extends object>(box: string, store: Store): Store {
    const methods = Object.entries<(...args: unknown[]) => Promise<unknown>>(Object(methodsOf(store)));
    return Object.fromEntries(
      methods.map(([name, method]) => [
        name,
        (...args: unknown[]) =>
          call(`${box}.${name}`, args, () => method(...args.map((each) => onServer(each, name)))),
      ]),
    ) as Store;
  }

  async function begin(limits: TransactionLimits): Promise<Transaction<SimulatedTx>> {
    const idleMs = limits.keepAlive ? Infinity : limits.idleMs;
    const transaction = await call('begin', [], () => inbox.begin({ ...limits, idleMs }));
    const destroy = async () => void clock.outside(settings.databaseMs, transaction.destroy);
    const client: Transaction<SimulatedTx> = {
      tx: { write: (effect) => call('write', [], async () => transaction.use(effect)) },
      executor: {
        query: (text, values) => call(`outbox.${text}`, [], () => produce(world, transaction, text, values)),
      },
      commit: () => call('commit', [], () => transaction.commit()).finally(destroy),
      rollback: () => call('rollback', [], transaction.rollback).catch(destroy),
      destroy,
    };
    sessions.set(client, { transaction, idleMs: limits.idleMs });
    return client;
  }

  const statements = claimStatements(world, process, call);
  const claimers = new Map<string, Claimer>();
  const locked = new LockedKeys(statements);
  function claimerOf({ messageType }: InboxLane): Claimer {
    const claimer = claimers.get(messageType) ?? new Claimer(statements, locked);
    claimers.set(messageType, claimer);
    return claimer;
  }
  const store = remote('inbox', inbox) as unknown as FullInboxStore<SimulatedTx>;
  const connections: EngineConnections<SimulatedTx> = {
    outbox: remote('outbox', new MemoryOutboxStore(world.outbox)),
    inbox: {
      ...store,
      async claim(request) {
        const result = await claimerOf(request).claim(request);
        world.emit('claimed', result, request, process);
        return result;
      },
      holdTenant: statements.holdTenant,
      secondsToNextDue: async (lane) =>
        await claimerOf(lane).secondsToNextClaim(lane, await store.secondsToNextDue(lane)),
      surveyTypes: surveyor(statements, locked, claimerOf),
      begin,
      reachable: () => call('reachable', [], async () => true).catch(() => false),
    },
    producer,
    cancelJob: async (executor, identity) =>
      (await executor.query('cancel job', [identity])).rows[0]?.['result'] as CancelResult,
    begin,
    check: () => call('check', [], async () => {}),
    recordCycle: () => call('recordCycle', [], async () => {}),
    end: async () => {},
  };
  return {
    name: process.name,
    connect: () => connections,
    lazy: (scope) => ({
      tx: { write: (effect) => scope.use(({ tx }) => tx.write(effect)) },
      nesting: new Nesting(scope, { save: unused, release: unused, rollBackTo: unused }),
    }),
  };
}
