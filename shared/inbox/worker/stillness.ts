import { isLastAttempt } from '../store/settle.ts';
import type { ClaimResult } from '../store/store.ts';
import type { HandlingPolicy } from './options.ts';
import { Seat } from './quiet.ts';

/** What must stand still while a claim's message runs. */
export type Stillness = 'nothing' | 'handler' | 'process';

/**
 * Most leases are lost to a deployment or a crash elsewhere, and a wait for the whole process lasts as long as its longest
 * job. So one lost lease stops only the message's own handler, and briefly those in the `Shelter`. A second one in a row
 * points at the message itself. And a lease that is lost on the last attempt makes the message Failed, so no other
 * handler's poison may run beside that.
 */
export function stillnessFor(claim: ClaimResult | undefined, { onLeaseLost }: HandlingPolicy): Stillness {
  const message = claim?.messages[0];
  if (!claim?.alone || message === undefined) return 'nothing';
  // It is about to be Failed without a call of its handler.
  if (onLeaseLost === 'fail' && !message.ending) return 'handler';
  return claim.lostAgain || isLastAttempt(message) ? 'process' : 'handler';
}

/** A run's two seats: one in a `Quiet` of its own, and one in that of its process. On Lambda, they come to the same. */
export class Seats {
  readonly #inHandler = new Seat();
  readonly #inProcess = Seat.current();
  readonly shelter = this.#inProcess.shelter;

  get waitingType(): string | undefined {
    return this.#inProcess.waitingType ?? this.#inHandler.waitingType;
  }

  get mayClaim(): boolean {
    return this.#inProcess.mayClaim && this.#inHandler.mayClaim;
  }

  open(): void {
    this.#inHandler.open();
    this.#inProcess.open();
  }

  /** `Seat.admit`. A turn in the process's line serves every message that must run alone, so that they share one wait. */
  admit(messageType: string, stillness: Stillness): boolean {
    const alone = stillness !== 'nothing';
    const inProcess = stillness === 'process' || (alone && this.#inProcess.waitingType !== undefined);
    const byHandler = this.#inHandler.admit(messageType, alone && !inProcess);
    const byProcess = this.#inProcess.admit(messageType, inProcess);
    return byHandler && byProcess;
  }

  close(): void {
    this.#inHandler.close();
    this.#inProcess.close();
  }
}
