import { defaults } from '../../core/defaults.ts';
import type { Telemetry } from '../../core/telemetry.ts';
import { Slots } from '../attempt/slots.ts';
import { Tally } from './tally.ts';

/** What the lanes of one run share. */
export class Run {
  readonly tally: Tally;
  readonly slots: Slots;
  /** Takes the types that became due in a key. */
  readonly onNextTypes: (types: readonly string[]) => void;
  /** The time that the run's first message had. A new invocation would give a message no more. */
  fullMs = 0;
  /** Why the database cannot be used. Setting it ends the run. */
  unavailable: string | undefined;
  /** What the run rejects with, once the messages that it holds have ended. Setting it ends the claims. */
  thrown: { readonly error: unknown } | undefined;
  /** How many claims have messages whose outcomes are not written yet. */
  open = 0;
  /** A message is running that must have nothing beside it. */
  alone = false;
  /** A type has had to wait for its rate, or was throttled. */
  limited = false;
  #onChange: (() => void) | undefined;

  constructor(parallelism: number, telemetry: Telemetry, onNextTypes: Run['onNextTypes']) {
    this.tally = new Tally(telemetry);
    this.slots = new Slots(parallelism, telemetry.logger);
    this.onNextTypes = onNextTypes;
  }

  /** Reports that a claim may be possible now, or that the run may be over. */
  changed(): void {
    this.#onChange?.();
  }

  /** Resolves to true at the next change, or to false when it is time to poll. */
  nextChange(): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const timer = setTimeout(resolve, defaults.pollSeconds * 1000, false);
    this.#onChange = () => resolve(true);
    return promise.finally(() => clearTimeout(timer));
  }
}
