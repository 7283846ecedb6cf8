import type { Deadline } from '../../core/deadline.ts';
import { clampMs } from '../../core/time-limit.ts';
import { timeoutMs } from '../../engines/postgres/driver/given-up.ts';
import type { Send } from './sessions.ts';

/** While a statement waits for a table, every request for that table waits behind it. */
export const LOCK_MS = 2_000;

/** `statement_timeout` counts from each statement's start, so it must shrink as the function's time does. */
const REFRESH_MS = 500;
const MAY_CHANGE_LIMITS = /_timeout|\b(?:reset|discard)\s+all\b|^rollback\b/i;

/** Keeps a session's time limits in force. A file may choose its own, but cannot switch them off, as every dump tries to. */
export class Limits {
  readonly #send: Send;
  readonly #deadline: Deadline;
  /** What `RESET` brings back. */
  #loginsLockMs: number | undefined;
  /** When they were last set. Undefined if they may have changed since. */
  #setAt: number | undefined;

  constructor(send: Send, deadline: Deadline) {
    this.#send = send;
    this.#deadline = deadline;
  }

  /** Call this before the session runs any statement of the file. */
  async start(): Promise<void> {
    this.#loginsLockMs = await this.#show('lock_timeout');
  }

  /** Begins a transaction. */
  async begin(): Promise<void> {
    this.#setAt = undefined;
    await this.#send('BEGIN');
  }

  /** Call this before each statement of a transaction. */
  async before(sql: string): Promise<void> {
    if (this.#setAt === undefined || performance.now() - this.#setAt > REFRESH_MS) {
      await this.#set('SET LOCAL', await this.#lockMs());
      this.#setAt = performance.now();
    }
    if (MAY_CHANGE_LIMITS.test(sql)) this.#setAt = undefined;
  }

  /** Call this before a statement outside a transaction. One that is concurrent holds up no request while it waits. */
  async outside({ concurrent }: { readonly concurrent: boolean }): Promise<void> {
    await this.#set('SET', concurrent ? 0 : await this.#lockMs());
  }

  async #lockMs(): Promise<number> {
    const ms = await this.#show('lock_timeout');
    return ms === Number.POSITIVE_INFINITY || ms === this.#loginsLockMs ? LOCK_MS : ms;
  }

  async #set(set: 'SET' | 'SET LOCAL', lockMs: number): Promise<void> {
    const ms = Math.min(await this.#show('statement_timeout'), clampMs(this.#deadline.remainingMs(), 100));
    await this.#send(`${set} lock_timeout = ${lockMs}; ${set} statement_timeout = ${ms}`);
  }

  /** A SELECT would take a snapshot, after which a file could not choose its isolation level. */
  async #show(setting: string): Promise<number> {
    const [row] = await this.#send<Record<string, string>>(`SHOW ${setting}`);
    return timeoutMs(row?.[setting] ?? '');
  }
}
