/** The transaction of a producer: what `withTransaction` and `transactional` both run on. */
import type { Deadline } from '../../core/deadline.ts';
import { callable, flag } from '../../core/input.ts';
import { untilDeadline } from '../../core/time-limit.ts';
import type { Catalogue } from '../../message/catalogue.ts';
import { catalogue } from '../../message/schema.ts';
import { TIMED_OUT, UnitOfWork } from '../../transaction/unit-of-work.ts';
import { sharedConnections } from '../runtime/connections.ts';
import type { Engine } from '../runtime/engine.ts';
import { harnessOf } from '../runtime/harness.ts';
import { deadlineOf, type InvocationContext } from '../runtime/invocation.ts';
import { lambdaTelemetry } from '../runtime/telemetry.ts';
import { inboxWakers, relayWaker } from '../runtime/wake.ts';
import { readSettings, type Settings } from '../settings/environment.ts';
import { common } from '../settings/options.ts';
import { type BoundBoxes, bindBoxes } from './bound-boxes.ts';

/** What your code gets from `withTransaction` or `transactional`. */
export interface TransactionTools<Tx, Messages extends Catalogue = Catalogue> extends BoundBoxes<Messages> {
  /** The transaction, in the driver's own form. It begins at its first use. */
  readonly tx: Tx;
}

/** The options that `withTransaction` and `transactional` share. */
export interface ManagedOptions<Messages extends Catalogue = Catalogue> {
  /** Your catalogue from `defineMessages`. It types and validates `outbox.add` and `inbox.add`. */
  readonly messages?: Messages;
  /** The most connections this process opens. @default 32, or one more than `AWS_LAMBDA_MAX_CONCURRENCY` */
  readonly poolSize?: number;
  /** Called after a commit that added to the outbox. @default sends to the queue in `RELAYBOX_WAKE_QUEUE_URL` */
  readonly wake?: () => Promise<void>;
  /**
   * Locks each partition key until the transaction ends, so that a key's messages are published in commit order.
   * @default false
   */
  readonly serializeKeys?: boolean;
  /** Replaces the settings from the environment. */
  readonly settings?: Settings;
}

export const managedRules = {
  messages: catalogue,
  poolSize: common.poolSize,
  wake: callable,
  serializeKeys: flag,
};

export interface ManagedTransaction<Tx> extends Pick<UnitOfWork<Tx>, 'rollback' | 'abandon'> {
  readonly tools: TransactionTools<Tx>;
  readonly deadline: Deadline;
  /** Commits, then wakes and writes the metrics. Rejects unless all of the work is known to be committed. */
  commit(): Promise<void>;
}

type Open<Tx> = (
  options: ManagedOptions,
  context: InvocationContext | undefined,
  traceparent?: string,
) => ManagedTransaction<Tx>;

/** Returns a function that opens transactions. It reads the environment at its first call. */
export function managedTransactions<Tx>(engine: Engine<Tx>): Open<Tx> {
  const open = new Set<UnitOfWork<Tx>>();
  let environment: Settings | undefined;
  const fromEnvironment = () => {
    environment ??= readSettings();
    return environment;
  };

  return (options, context, traceparent) => {
    const settings = harnessOf(context)?.settings ?? options.settings ?? fromEnvironment();
    const connections = sharedConnections(engine, settings, { max: options.poolSize ?? poolSize() });
    abandonLate(open);
    const deadline = deadlineOf(context);
    const unit = new UnitOfWork(deadline, (limits) => connections.begin(limits));
    const telemetry = lambdaTelemetry(context);
    // Made before it is needed, because its client takes time to load.
    const waker = options.wake ? undefined : relayWaker(settings, telemetry.logger);
    const check = () => untilDeadline(deadline, () => connections.check('producer'));
    const { tx, nesting } = engine.lazy(unit.scope);
    const { committed, ...boxes } = bindBoxes(
      { scope: unit.scope, nesting },
      { ...connections, check },
      {
        telemetry,
        wake: options.wake ?? (async () => waker?.wake()),
        wakers: inboxWakers(settings, telemetry.logger),
        messages: options.messages,
        serializeKeys: options.serializeKeys,
        ...(traceparent !== undefined && { traceparent: () => traceparent }),
      },
    );
    open.add(unit);
    return {
      tools: { tx, ...boxes },
      deadline,
      async commit() {
        await unit.commit().finally(() => open.delete(unit));
        await untilDeadline(deadline, committed);
        telemetry.flush();
      },
      rollback: () => unit.rollback().finally(() => open.delete(unit)),
      abandon(reason) {
        unit.abandon(reason);
        open.delete(unit);
      },
    };
  };
}

/** Ends transactions that earlier invocations left open past their deadline. */
function abandonLate<Tx>(open: Set<UnitOfWork<Tx>>): void {
  for (const unit of open) {
    if (unit.deadline.remainingMs() > 0) continue;
    unit.abandon(TIMED_OUT);
    open.delete(unit);
  }
}

/** Connections open on demand, so invocations that follow each other share one. The spare covers one that is still closing. */
function poolSize(): number {
  return (Number(process.env['AWS_LAMBDA_MAX_CONCURRENCY']) || 31) + 1;
}
