/** Runs the application's own migrations, for `testRelaybox` and `relaybox local`. */
import { readFileSync } from 'node:fs';
import { errorText } from '../../core/error-text.ts';
import { ConfigurationError } from '../../core/errors.ts';
import { readTextFile, withoutBom } from '../../core/outside-text.ts';
import { warnOnce } from '../../core/warn.ts';
import type { Dialect } from '../dialect.ts';
import { sqlFiles } from './files.ts';
import { stepsOf } from './script.ts';

export interface Script {
  /** What an error calls it. */
  readonly name: string;
  readonly text: string;
}

/** PostgreSQL's code for an unknown role or setting. */
const UNDEFINED_OBJECT = '42704';

/** The scripts of a file or a folder. */
export function scriptsAt(path: string): Script[] {
  return sqlFiles(path).map((name) => ({ name, text: readScript(name) }));
}

/** A code page garbles text for good, except in a comment. */
function readScript(path: string): string {
  try {
    return readTextFile(path);
  } catch (error) {
    const text = readFileSync(path, 'utf8');
    if (/[\0\uFFFD]/.test(text.replace(/('[^']*')|--.*|\/\*[\s\S]*?\*\//g, '$1'))) throw error;
    warnOnce(`A comment in ${path} is not UTF-8. Save the file as UTF-8.`);
    return text;
  }
}

/** Each script gets a session of its own, because a dump empties the search path. */
export async function runScript(dialect: Dialect, url: string, { name, text }: Script): Promise<void> {
  let where = '';
  let advice: string | undefined;
  try {
    const steps = stepsOf(withoutBom(text), dialect.syntax);
    await dialect.inSession(url, async (run) => {
      for (const step of steps) {
        await run(step.sql).catch((error: unknown) => {
          const code: string = Object(error).code;
          if (step.ofOtherServer && code === UNDEFINED_OBJECT) return;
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
