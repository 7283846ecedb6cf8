import { createHash } from 'node:crypto';
import { nameRefused, statementOutdated } from './connection-errors.ts';
import type { ParameterStatus } from './internals.ts';
import type { Statement } from './statement.ts';

/** In a smaller cache, our statements would push out the application's. */
const MIN_POOLER_STATEMENTS = 100;

/**
 * True if a login announced a PgBouncer that prepares a named statement in whichever session it picks. PgBouncer
 * announces its settings since 1.26. One that stands before another passes that one's on too, so all must agree.
 */
export function poolerKeepsPlans(announced: readonly ParameterStatus[]): boolean {
  function holds(name: string, test: (value: string) => boolean): boolean {
    const found = announced.filter(({ parameterName }) => parameterName === name);
    return found.length > 0 && found.every(({ parameterValue }) => test(parameterValue));
  }
  return (
    holds('pgbouncer.pool_mode', (mode) => mode === 'transaction') &&
    holds('pgbouncer.max_prepared_statements', (room) => Number(room) >= MIN_POOLER_STATEMENTS)
  );
}

/** The same in every process, so a name never runs another statement, even if something swaps our sessions. */
export function statementName(text: string): string {
  return `relaybox_${createHash('sha256').update(text).digest('hex').slice(0, 16)}`;
}

/**
 * The names of one pool's prepared statements, on its direct connections or on its pooled ones.
 *
 * RDS Proxy may pin a connection that has a named statement, so it gets none. If it keeps plans without pinning, names
 * could save most of a wake's CPU. To find out, compare `plans` with `calls` in `pg_stat_statements`.
 */
export class StatementNames {
  readonly #route: 'direct' | 'pooled';
  readonly #names = new Map<string, string>();
  #generation = 0;
  #enabled = true;

  constructor(route: 'direct' | 'pooled') {
    this.#route = route;
  }

  /** The name to run a statement under, if it should have one. */
  of({ text, prepared }: Statement): string | undefined {
    if (!this.#enabled || !prepared) return undefined;
    let name = this.#names.get(text);
    if (name === undefined) {
      name = `${statementName(text)}_${this.#generation}`;
      this.#names.set(text, name);
    }
    return name;
  }

  stop(): void {
    this.#enabled = false;
  }

  /**
   * Learns from the error of a named statement. Returns true if its name was the cause, in which case it did not run.
   * After a column's type has changed, PgBouncer's sessions can keep outdated statements. `RECONNECT` on its console
   * lets new instances use names again.
   */
  recover(error: unknown): boolean {
    const refused = nameRefused(error);
    if (!refused && !statementOutdated(error)) return false;
    // After a refusal, something swaps or resets our sessions. A pooler finds its outdated statement by the text.
    if (refused || this.#route === 'pooled') this.stop();
    // New names make every connection prepare it again.
    else this.#generation++;
    this.#names.clear();
    return true;
  }
}
