/** Each routine has one text, in `migrations/routines/<name>.sql`. The last step that names the routine installs it. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Step, sqlOfFile } from './steps.ts';

/**
 * Gives each routine's last step its SQL. Its earlier steps stay empty, because the text may need later columns.
 *
 * @param install the engine's SQL that installs a routine, given its CREATE statement
 */
export function withRoutines(
  steps: readonly Step[],
  folder: string,
  placeholders: Readonly<Record<string, string>>,
  install: (create: string, routine: string) => string,
): Step[] {
  const last = routineSteps(steps);
  return steps.map((step) => {
    if (!last.includes(step)) return step;
    const file = readFileSync(join(folder, 'routines', `${step.name}.sql`), 'utf8');
    return { ...step, text: install(sqlOfFile(file, placeholders).trim(), step.name) };
  });
}

/** The step that installs each routine. It has the routine's name, and also repairs it. */
export function routineSteps(steps: readonly Step[]): Step[] {
  const naming = steps.filter(({ routineDigest }) => routineDigest !== undefined);
  return naming.filter((step) => step === naming.findLast(({ name }) => name === step.name));
}

/** SQL without its comment lines, blank lines and indentation. Those, and the line ends, depend on how it was installed. */
export function codeOf(sql: string): string {
  const lines = sql.split(/[\r\n]/).map((line) => line.trim());
  return lines.filter((line) => line !== '' && !line.startsWith('--')).join('\n');
}
