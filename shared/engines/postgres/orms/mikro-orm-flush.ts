/** Finds the managers that may hold a change for `tx`. MikroORM keeps no list of a manager's forks. */
import { isDeepStrictEqual } from 'node:util';
import { TransactionError } from '../../../core/errors.ts';

type Work = (manager: Flushable) => unknown;

/** The methods that are wrapped. */
interface Methods {
  fork(options?: object): Flushable;
  /** Every method that reads or changes entities calls it first. */
  getContext(validate?: boolean): Flushable;
  clear(): void;
  flush(): Promise<void>;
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
  readonly parent: State | undefined;
  /** Set on the fork of `transactional()`. MikroORM has flushed that fork itself, or has rolled it back. */
  ended?: 'committed' | 'rolled back';
  /** What it held when the application was told that all its changes had failed. */
  failedWith?: unknown;
  /** Its entities have kept changes from a `transactional()` that was rolled back. */
  holdsUndone?: boolean;
}

const MIXED_CHANGES =
  'A MikroORM manager has unflushed changes, and others from an em.transactional() that was rolled back. A flush would write both, so nothing was committed. Flush before that transaction, and call em.clear() when you catch its error';

/** A lent manager and all its forks. */
export class Forks {
  /** A cleared manager leaves until its next use, because a stream makes a fork for each row. */
  readonly #inUse = new Map<Flushable, State>();
  readonly #deleted = new WeakSet<object>();
  readonly #methods: Methods;

  constructor(manager: Flushable) {
    this.#methods = Object.getPrototypeOf(manager);
    this.#watch(manager, undefined);
  }

  /** Writes what the application has left unflushed. */
  async flush(): Promise<void> {
    // A copy, because a subscriber may make a new fork at each flush.
    for (const [manager, state] of [...this.#inUse]) {
      if (state.ended || isRolledBack(state)) continue;
      // The application has caught the error of these very changes, and has gone on without them.
      if (state.failedWith && isDeepStrictEqual(state.failedWith, contentOf(manager))) continue;
      if (state.holdsUndone && !isFlushed(manager)) throw new TransactionError(MIXED_CHANGES);
      this.#forgetDeleted(manager);
      await manager.flush();
    }
  }

  #watch(manager: Flushable, parent: State | undefined): Flushable {
    const methods = this.#methods;
    const state: State = { parent };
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
      transactional: (work, options) => this.#transactional(manager, state, work, options),
    };
    return Object.assign(manager, wrapped);
  }

  async #flushOne(manager: Flushable, state: State): Promise<void> {
    const unit = manager.getUnitOfWork(false);
    for (const entity of unit.getPersistStack()) this.#deleted.delete(entity);
    const removed = [...unit.getRemoveStack()];
    try {
      await this.#methods.flush.call(manager);
    } catch (error) {
      state.failedWith = contentOf(manager);
      throw error;
    }
    forgetFailure(state);
    for (const entity of removed) this.#deleted.add(entity);
  }

  async #transactional(manager: Flushable, state: State, work: Work, options?: object): Promise<unknown> {
    const before = contentOf(manager);
    const wasFlushed = isFlushed(manager);
    let inner: State | undefined;
    const noteFork: Work = (fork) => {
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
      // The fork shares the manager's entities, and MikroORM does not restore them.
      const after = contentOf(manager);
      if (!isDeepStrictEqual(before, after)) {
        state.holdsUndone = true;
        state.failedWith = wasFlushed ? after : undefined;
      }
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
    return !stored || comparator.matching(entity.constructor, stored, comparator.prepareEntity(entity));
  });
}

function contentOf(manager: Flushable): unknown {
  const unit = manager.getUnitOfWork(false);
  const comparator = manager.getComparator();
  return [unit.getIdentityMap(), unit.getPersistStack(), unit.getRemoveStack()].map((entities) =>
    Array.from(entities, (entity) => comparator.prepareEntity(entity)),
  );
}
