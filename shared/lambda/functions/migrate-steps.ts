/**
 * What a failure does to an invocation of the migrate function.
 *
 * A rollback calls the previous version of the function again, and the stack takes no further deployment if that fails.
 * The trigger sends no payload that would mark a rollback. But no deployment needs a version twice, so each version that
 * has passed is recorded beside Relaybox's tables. If that record is lost with them, a rollback looks like a deployment.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Deadline } from '../../core/deadline.ts';
import { errorText } from '../../core/error-text.ts';
import { DatabaseUnavailable } from '../../core/errors.ts';
import type { Logger } from '../../core/telemetry.ts';
import type { Admin, AdminEngine } from '../../engines/common/admin.ts';

interface Surroundings {
  readonly engine: AdminEngine;
  readonly admin: Admin;
  readonly logger: Logger;
  /** Until when a step waits for the database. */
  readonly patience: Deadline;
}

/** Runs the steps of one invocation. Each step must be safe to repeat. */
export class MigrationSteps {
  readonly #surroundings: Surroundings;
  #isRollback = false;

  constructor(surroundings: Surroundings) {
    this.#surroundings = surroundings;
  }

  get isRollback(): boolean {
    return this.#isRollback;
  }

  /** If this version has passed before, the following steps only warn. */
  async detectRollback(version: string): Promise<void> {
    const { admin } = this.#surroundings;
    // A first deployment has no record. The migration explains any other failure better than this statement can.
    this.#isRollback = await this.#whenAvailable(() => admin.isRecorded(`passed ${version}`)).catch(
      () => false,
    );
  }

  /** A login that only checks the work of a DBA may lack the right to write the record, and can still deploy. */
  async recordPass(version: string): Promise<void> {
    const { admin, logger } = this.#surroundings;
    if (this.#isRollback) return;
    await this.#whenAvailable(() => admin.record(`passed ${version}`)).catch((error: unknown) =>
      logger.warn('This deployment could not be recorded, so a later rollback to it can fail', {
        reason: errorText(error),
      }),
    );
  }

  /** Returns undefined if the step fails in a rollback. The later steps still run, because they may restore a password. */
  async run<Result>(step: () => Promise<Result>): Promise<Result | undefined> {
    try {
      return await this.#whenAvailable(step);
    } catch (error) {
      if (!this.#isRollback) throw error;
      this.#surroundings.logger.warn(
        'The rollback goes on, although a step failed. Fix it before you deploy',
        {
          reason: errorText(error),
        },
      );
      return undefined;
    }
  }

  /** CloudFormation calls a database complete before it takes connections, and a failover should fail no deployment. */
  async #whenAvailable<Result>(step: () => Promise<Result>): Promise<Result> {
    const { engine, logger, patience } = this.#surroundings;
    for (let waitMs = 250; ; waitMs = Math.min(2 * waitMs, 10_000)) {
      try {
        return await step();
      } catch (error) {
        const passing = error instanceof DatabaseUnavailable || engine.refusedByServer?.(error);
        if (!passing || patience.remainingMs() < waitMs) throw error;
        logger.warn('The database is unavailable. The migration will try again', {
          reason: errorText(error),
        });
        await sleep(waitMs);
      }
    }
  }
}
