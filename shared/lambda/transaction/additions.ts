import { type Cancellation, type Step, stepListener } from '../../core/steps.ts';
import type { Telemetry } from '../../core/telemetry.ts';
import type { InboxReport } from '../../inbox/add/add.ts';
import { type AddedRow, AddReport } from '../../inbox/add/report.ts';
import type { NewInboxRow } from '../../inbox/store/store.ts';
import type { OutboxRow } from '../../message/message.ts';
import { isScheduleType, runType } from '../../message/schedule.ts';
import type { OutboxReport } from '../../outbox/producer.ts';
import { SkipLog } from '../../outbox/skip-log.ts';
import { tryToWake } from '../../publish/try-to-wake.ts';
import type { Wakes } from '../runtime/wake.ts';

/** Who hears of a transaction's messages. */
export interface Listeners {
  readonly telemetry: Telemetry;
  readonly wakes: Wakes;
  readonly wakeRelay: () => Promise<void>;
}

/**
 * What one transaction has added and cancelled. The counts and the wakes wait for its commit. A duplicate is reported at
 * once, because it stays skipped however the transaction ends.
 */
export class Additions implements OutboxReport, InboxReport {
  readonly #listeners: Listeners;
  readonly #skipLog: SkipLog;
  readonly #inboxReport: AddReport;
  readonly #addedByDestination = new Map<string, number>();
  readonly #inboxRows: AddedRow[] = [];
  /** Adds and cancellations share one list, because their order decides whether a message is left. */
  readonly #steps: Step[] = [];

  constructor(listeners: Listeners) {
    const { telemetry, wakes } = listeners;
    this.#listeners = listeners;
    this.#skipLog = new SkipLog(telemetry);
    this.#inboxReport = new AddReport(telemetry, (row) => wakes.queueOf([row]) !== undefined);
  }

  addedToOutbox(rows: readonly OutboxRow[]): void {
    for (const { id, messageType, destination, delaySeconds: waitSeconds } of rows) {
      this.#addedByDestination.set(destination, (this.#addedByDestination.get(destination) ?? 0) + 1);
      if (stepListener()) this.#steps.push({ kind: 'added', id, messageType, destination, waitSeconds });
    }
  }

  skippedInOutbox(row: OutboxRow): void {
    this.#skipLog.note(row);
  }

  addedToInbox(row: NewInboxRow): void {
    const { consumer, source, externalMessageId, messageType, failedReason, delaySeconds, sendAt } = row;
    this.#inboxRows.push({ consumer, source, externalMessageId, messageType, failedReason });
    if (stepListener() && failedReason === null)
      this.#steps.push({
        kind: 'added',
        id: externalMessageId,
        messageType: runType(messageType),
        ...(isScheduleType(messageType) && { repeat: true }),
        waitSeconds: delaySeconds,
        sendAt,
      });
  }

  skippedInInbox(row: NewInboxRow, differs: boolean): void {
    this.#inboxReport.skippedInInbox(row, differs);
  }

  cancelled(cancellation: Omit<Cancellation, 'kind'>): void {
    if (stepListener()) this.#steps.push({ kind: 'cancel', ...cancellation });
  }

  /** Counts, and wakes the relay and the handlers. Never rejects. */
  async committed(): Promise<void> {
    const { telemetry, wakes, wakeRelay } = this.#listeners;
    for (const [destination, count] of this.#addedByDestination) telemetry.count('Added', count, destination);
    for (const row of this.#inboxRows) this.#inboxReport.addedToInbox(row);
    stepListener()?.(this.#steps);
    await Promise.all([
      this.#addedByDestination.size > 0 && wakes.relays(() => tryToWake('the relay', telemetry, wakeRelay)),
      wakes.handlers(this.#inboxRows.filter(({ failedReason }) => failedReason === null)),
    ]);
  }
}
