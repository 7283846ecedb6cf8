/** How every way into the inbox reports a message that will not run. */
import type { Logger, Telemetry } from '../core/telemetry.ts';

const NOTES = {
  Duplicates: ['info', 'Skipped a duplicate message'],
  DuplicatesThatDiffer: [
    'warn',
    'Skipped a message that has the same id as an earlier message but a different type or payload',
  ],
  Dropped: ['warn', 'Dropped a message whose type is not in messageTypes'],
  Failed: ['error', 'Stored a message as Failed, because another message has its id'],
  HopLimit: ['error', 'Rejected a message that exceeded the hop limit'],
  Unreadable: ['error', 'A record could not be read'],
} as const;

/** Also the name of its metric. */
export type Note = keyof typeof NOTES;

const MAX_LINES_PER_KIND = 20;

/** The notes of one batch. A sender chooses the number of messages, so only the first of each kind are logged. */
export class Notes {
  readonly #telemetry: Telemetry;
  readonly #logged = new Map<Note, number>();

  constructor(telemetry: Telemetry) {
    this.#telemetry = telemetry;
  }

  note(note: Note, lane: string, fields: () => Parameters<Logger['info']>[1]): void {
    const { logger } = this.#telemetry;
    const [level, text] = NOTES[note];
    const lines = this.#logged.get(note) ?? 0;
    this.#telemetry.count(note, 1, lane);
    this.#logged.set(note, lines + 1);
    if (lines < MAX_LINES_PER_KIND) logger[level](text, fields());
    if (lines === MAX_LINES_PER_KIND)
      logger[level](`${text}. Further occurrences in this batch are counted but not logged`);
  }
}
