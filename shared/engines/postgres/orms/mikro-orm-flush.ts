/** Finds the managers that may hold a change for `tx`. MikroORM keeps no list of a manager's forks. */
import { isDeepStrictEqual } from 'node:util';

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
  getComparator(): { prepareEntity(entity: object): object };
  getUnitOfWork(useContext: false): {
    getIdentityMap(): Iterable<object>;
    getPersistStack(): Set<object>;
    getRemoveStack(): Set<object>;
    unsetIdentity(entity: object): void;
  };
}

interface State {
  readonly parent: State | undefined;
  /** Set on the fork of `transactional()`. MikroORM has flushed that fork itself, or has rolled it back. */
  ended?: 'committed' | 'rolled back';
  /** What it held when its last flush failed. */
  failedWith?: unknown;
}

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
      },
      flush: () => this.#flushOne(manager, state),
      transactional: (work, options) => this.#transactional(manager, work, options),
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
    state.failedWith = undefined;
    for (const entity of removed) this.#deleted.add(entity);
  }

  async #transactional(manager: Flushable, work: Work, options: object | undefined): Promise<unknown> {
    let state: State | undefined;
    let ended: State['ended'] = 'rolled back';
    const noteFork: Work = (fork) => {
      // A transaction that joins another gets no fork.
      if (fork !== manager) state = this.#inUse.get(fork.getContext(false));
      return work(fork);
    };
    try {
      const result = await this.#methods.transactional.call(manager, noteFork, options);
      ended = 'committed';
      return result;
    } finally {
      if (state) state.ended = ended;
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

function contentOf(manager: Flushable): unknown {
  const unit = manager.getUnitOfWork(false);
  const comparator = manager.getComparator();
  return [unit.getIdentityMap(), unit.getPersistStack(), unit.getRemoveStack()].map((entities) =>
    Array.from(entities, (entity) => comparator.prepareEntity(entity)),
  );
}
