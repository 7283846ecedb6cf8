/** Runs the application's own migrations, for `testRelaybox` and `relaybox local`. */
import { errorText } from '../core/error-text.ts';
import { ConfigurationError } from '../core/errors.ts';
import { warnOnce } from '../core/warn.ts';
import type { Script } from '../migrations/read/files.ts';
import { maySkip } from '../migrations/read/psql.ts';
import { stepsOf } from '../migrations/read/script.ts';
import type { Dialect } from './dialect.ts';

/** Each script gets a session of its own, because a dump empties the search path. */
export async function runScript(dialect: Dialect, url: string, { name, text }: Script): Promise<void> {
  let where = '';
  let advice: string | undefined;
  try {
    const steps = stepsOf(text, dialect.syntax);
    await dialect.inSession(url, async (run) => {
      for (const step of steps) {
        await run(step.sql).catch((error: unknown) => {
          const code: string = Object(error).code;
          if (maySkip(step, code)) return;
          if (steps.length > 1) where = ` at line ${step.line}`;
          advice = dialect.syntax.adviceFor?.(code, step);
          throw error;
        });
      }
    });
    for (const warning of steps.flatMap((step) => step.warnings ?? [])) warnOnce(`${name} ${warning}`);
  } catch (cause) {
    // SQL that was copied from a web page fails at what looks like a space.
    const problem = `${name} failed${where}: ${errorText(cause).replaceAll('\u00a0', '<no-break space>')}`;
    throw new ConfigurationError(advice ? `${problem}. ${advice}` : problem, { cause });
  }
}
