/** Finds the managers that may hold a change for `tx`. MikroORM keeps no list of a manager's forks. */
import { isDeepStrictEqual } from 'node:util';
import { TransactionError } from '../../../core/errors.ts';
import type { WriteBuffer } from '../../../transaction/clients.ts';

type Work = (manager: Flushable) => unknown;

/** The methods that are wrapped. */
interface Methods {
  fork(options?: object): Flushable;
  /** Every method that reads or changes entities calls it first. */
  getContext(validate?: boolean): Flushable;
  clear(): void;
  flush(): Promise<void>;
  rollback(): Promise<void>;
  transactional(work: Work, options?: object): Promise<unknown>;
}

/** An `EntityManager`, as far as its changes go. */
export interface Flushable extends Methods {
  getComparator(): {
    prepareEntity(entity: object): object;
    matching(type: object, first: object, second: object): boolean;
  };
  getUnitOfWork(useContext: false): {
    getIdentityMap(): Iterable<object>;
    getPersistStack(): Set<object>;
    getRemoveStack(): Set<object>;
    getOriginalEntityData(entity: object): object | undefined;
    unsetIdentity(entity: object): void;
  };
}

interface State {
  readonly manager: Flushable;
  readonly parent: State | undefined;
  /** Set on the fork of `transactional()`. MikroORM has flushed that fork itself, or has rolled it back. */
  ended?: 'committed' | 'rolled back';
  /** What it held when the application was told that all its changes had failed. */
  failedWith?: unknown;
  /** Its entities have kept changes from a nested transaction that was rolled back. */
  holdsUndone?: boolean;
}

/** What a manager held when a nested transaction began. */
interface Snapshot {
  readonly content: unknown;
  readonly wasFlushed: boolean;
}

const MIXED_CHANGES =
  'A MikroORM manager has unflushed changes, and others from a nested transaction that was rolled back. A flush would write both, so nothing was committed. Flush before that transaction, and call em.clear() after its rollback';

/** A lent manager and all its forks. */
export class Forks implements WriteBuffer {
  /** A cleared manager leaves until its next use, because a stream makes a fork for each row. */
  readonly #inUse = new Map<Flushable, State>();
  readonly #deleted = new WeakSet<object>();
  readonly #methods: Methods;
  readonly #snapshots = new WeakMap<object, ReadonlyMap<State, Snapshot>>();
  /** The savepoints of `flush` and `transactional`. Their errors are handled without a snapshot of every manager. */
  readonly #ownSavepoints = new WeakSet<object>();
  /** How many calls of those two may be about to open one. */
  #opening = 0;

  constructor(manager: Flushable) {
    this.#methods = Object.getPrototypeOf(manager);
    this.#watch(manager, undefined);
  }

  /** Writes what the application has left unflushed. */
  async flush(): Promise<void> {
    // A copy, because a subscriber may make a new fork at each flush.
    for (const [manager, state] of [...this.#inUse]) {
      if (!needsFlush(state)) continue;
      if (state.holdsUndone && !isFlushed(manager)) throw new TransactionError(MIXED_CHANGES);
      this.#forgetDeleted(manager);
      await manager.flush();
    }
  }

  hasChanges(): boolean {
    const managers = [...this.#inUse.values()].filter(needsFlush).map(({ manager }) => manager);
    return managers.some((manager) => !isFlushed(manager) || hasChangedCollection(manager));
  }

  noteSavepoint(savepoint: object): void {
    if (this.#opening > 0) this.#ownSavepoints.add(savepoint);
    else this.#snapshots.set(savepoint, snapshotsOf(this.#unended()));
  }

  noteRollback(savepoint: object): void {
    if (this.#ownSavepoints.has(savepoint)) return;
    const snapshots = this.#snapshots.get(savepoint);
    for (const state of this.#unended()) noteUndone(state, snapshots?.get(state));
  }

  #unended(): State[] {
    return [...this.#inUse.values()].filter(({ ended }) => !ended);
  }

  #watch(manager: Flushable, parent: State | undefined): Flushable {
    const methods = this.#methods;
    const state: State = { manager, parent };
    const wrapped: Methods = {
      fork: (options) => this.#watch(methods.fork.call(manager, options), state),
      getContext: (validate) => {
        this.#inUse.set(manager, state);
        return methods.getContext.call(manager, validate);
      },
      clear: () => {
        methods.clear.call(manager);
        this.#inUse.delete(manager);
        forgetFailure(state);
      },
      flush: () => this.#flushOne(manager, state),
      rollback: async () => {
        await methods.rollback.call(manager);
        // MikroORM has emptied its queues since the statement.
        state.failedWith &&= contentOf(manager);
      },
      transactional: (work, options) => this.#transactional(manager, state, work, options),
    };
    return Object.assign(manager, wrapped);
  }

  async #flushOne(manager: Flushable, state: State): Promise<void> {
    const unit = manager.getUnitOfWork(false);
    for (const entity of unit.getPersistStack()) this.#deleted.delete(entity);
    const removed = [...unit.getRemoveStack()];
    this.#opening++;
    try {
      await this.#methods.flush.call(manager);
    } catch (error) {
      state.failedWith = contentOf(manager);
      throw error;
    } finally {
      this.#opening--;
    }
    forgetFailure(state);
    for (const entity of removed) this.#deleted.add(entity);
  }

  async #transactional(manager: Flushable, state: State, work: Work, options?: object): Promise<unknown> {
    // A fork can share the entities of the managers above it, and MikroORM does not restore them.
    const snapshots = snapshotsOf(lineOf(state));
    let inner: State | undefined;
    let started = false;
    this.#opening++;
    const noteFork: Work = (fork) => {
      started = true;
      this.#opening--;
      // A transaction that joins another gets no fork.
      if (fork !== manager) inner = this.#inUse.get(fork.getContext(false));
      return work(fork);
    };
    try {
      const result = await this.#methods.transactional.call(manager, noteFork, options);
      if (inner) inner.ended = 'committed';
      return result;
    } catch (error) {
      if (inner) inner.ended = 'rolled back';
      if (!started) this.#opening--;
      for (const [each, snapshot] of snapshots) noteUndone(each, snapshot);
      throw error;
    }
  }

  /** A manager would insert an entity again if another has deleted it. */
  #forgetDeleted(manager: Flushable): void {
    const unit = manager.getUnitOfWork(false);
    for (const entity of [...unit.getIdentityMap()]) {
      if (this.#deleted.has(entity) && !unit.getPersistStack().has(entity)) unit.unsetIdentity(entity);
    }
  }
}

function needsFlush(state: State): boolean {
  if (state.ended || isRolledBack(state)) return false;
  // The application has caught the error of these very changes, and has gone on without them.
  return !(state.failedWith && isDeepStrictEqual(state.failedWith, contentOf(state.manager)));
}

function lineOf(state: State): State[] {
  return state.parent ? [state, ...lineOf(state.parent)] : [state];
}

function snapshotsOf(states: readonly State[]): Map<State, Snapshot> {
  return new Map(
    states.map((state) => [
      state,
      { content: contentOf(state.manager), wasFlushed: isFlushed(state.manager) },
    ]),
  );
}

/** @param before undefined if the manager was first used inside the transaction that has rolled back */
function noteUndone(state: State, before: Snapshot | undefined): void {
  const after = contentOf(state.manager);
  if (isFlushed(state.manager) || isDeepStrictEqual(before?.content, after)) return;
  // Changes that an earlier rollback has undone are not worth keeping either.
  const hadNoneToKeep = !before || before.wasFlushed || isDeepStrictEqual(before.content, state.failedWith);
  state.holdsUndone = true;
  state.failedWith = hadNoneToKeep ? after : undefined;
}

function isRolledBack({ ended, parent }: State): boolean {
  return ended === 'rolled back' || (parent !== undefined && isRolledBack(parent));
}

function forgetFailure(state: State): void {
  state.failedWith = undefined;
  state.holdsUndone = false;
}

function isFlushed(manager: Flushable): boolean {
  const unit = manager.getUnitOfWork(false);
  const comparator = manager.getComparator();
  if (unit.getPersistStack().size > 0 || unit.getRemoveStack().size > 0) return false;
  return [...unit.getIdentityMap()].every((entity) => {
    const stored = unit.getOriginalEntityData(entity);
    // Without stored data, it is a mere reference, or a new entity that a flush would insert.
    if (!stored) return !Object(entity).__helper?.__initialized;
    return comparator.matching(entity.constructor, stored, comparator.prepareEntity(entity));
  });
}

/** A collection is no part of its entity's data, so `isFlushed` does not see its changes. */
function hasChangedCollection(manager: Flushable): boolean {
  for (const entity of manager.getUnitOfWork(false).getIdentityMap()) {
    const relations: readonly { name: string }[] = Object(entity).__meta.relations;
    if (relations.some(({ name }) => Reflect.get(entity, name)?.isDirty?.() === true)) return true;
  }
  return false;
}

function contentOf(manager: Flushable): unknown {
  const unit = manager.getUnitOfWork(false);
  const comparator = manager.getComparator();
  return [unit.getIdentityMap(), unit.getPersistStack(), unit.getRemoveStack()].map((entities) =>
    Array.from(entities, (entity) => comparator.prepareEntity(entity)),
  );
}
