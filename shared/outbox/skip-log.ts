import { type Instant, instant, since } from '../core/deadline.ts';
import type { Logger, Telemetry } from '../core/telemetry.ts';
import type { OutboxRow } from '../message/message.ts';

const SKIPPED = 'Skipped a message, because the outbox already has its id';

const MAX_LINES = 20;
const PERIOD_MS = 60_000;

/** Logs the messages that one outbox skips. An import that runs again skips thousands, so each period has a limit. */
export class SkipLog {
  readonly #telemetry: Telemetry;
  #periodStart: Instant | undefined;
  #skips = 0;

  constructor(telemetry: Telemetry) {
    this.#telemetry = telemetry;
  }

  note({ id: messageId, messageType, destination }: OutboxRow): void {
    if (!this.#periodStart || since(this.#periodStart) >= PERIOD_MS) {
      this.#periodStart = instant();
      this.#skips = 0;
    }
    this.#skips++;
    if (this.#skips <= MAX_LINES) void this.#log(SKIPPED, { messageId, messageType, destination });
    if (this.#skips === MAX_LINES + 1)
      void this.#log(`${SKIPPED}. Further ones are not logged for up to a minute`);
  }

  async #log(...line: Parameters<Logger['info']>): Promise<void> {
    try {
      await this.#telemetry.logger.info(...line);
    } catch {
      // The application's own logger may throw or reject. That must not fail an add that has succeeded.
    }
  }
}
