import { execFile } from 'node:child_process';
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { apiChecks, comparable } from './api-checks.ts';
import { entriesOf } from './entries.ts';

/** Runs the compiler, and returns its errors. */
function tsc(...args: string[]): Promise<string> {
  return new Promise((done) => {
    execFile(resolve('node_modules/.bin/tsc'), [...args, '--pretty', 'false'], (error, output) =>
      done(output || (error?.message ?? '')),
    );
  });
}

/** Writes today's declarations to `dist` in `folder`, which must be inside the repository. */
export async function declare(folder: string): Promise<void> {
  const only = ['--emitDeclarationOnly', '--noCheck', '--declarationMap', 'false'];
  const errors = await tsc('-p', 'tsconfig.build.json', ...only, '--outDir', join(folder, 'dist'));
  if (errors) throw new Error(errors);
  for (const file of globSync(join(folder, 'dist/**/*.d.ts')))
    writeFileSync(file, comparable(readFileSync(file, 'utf8')));
}

/**
 * For each recorded API, what a program that was written against it can no longer do with the declarations in
 * `folder`. One compiler on one thread checks them all, so that it reads the CDK's types only once.
 */
export async function apiBreaks(recorded: readonly string[], folder: string): Promise<string[][]> {
  const programs = recorded.map((api, place) => {
    const { checks, rest } = apiChecks(api, entriesOf('.'));
    const name = `checks-${place}.mts`;
    writeFileSync(join(folder, name), [...checks.map(({ code }) => code), rest].join('\n'));
    return { name, checks };
  });
  const flags =
    '--ignoreConfig --noEmit --strict --skipLibCheck --noErrorTruncation --module nodenext --types node --singleThreaded';
  const output = await tsc(...flags.split(' '), ...programs.map(({ name }) => join(folder, name)));
  const errors = output.split('\n').filter((line) => /^\S/.test(line));
  return programs.map(({ name, checks }) => breaksIn(name, checks, errors));
}

function breaksIn(
  name: string,
  checks: ReturnType<typeof apiChecks>['checks'],
  errors: readonly string[],
): string[] {
  const breaks = errors.flatMap((error) => {
    const [, file, line] = /(checks-\d+\.mts)\((\d+),/.exec(error) ?? [];
    if (!line) throw new Error(error);
    if (file !== name) return [];
    // Past the checks, errors only repeat them: an old class no longer fits today's base class.
    const check = checks[Number(line) - 1];
    if (!check) return [];
    const members = /TS2322: Type '(".*")' is not assignable to type 'never'/
      .exec(error)?.[1]
      ?.split(' | ') ?? [''];
    return members.map((quoted) => {
      const member = quoted.replaceAll('"', '').replace('protected_', '');
      return `${check.subject}${member && `.${member}`} ${check.problem}`;
    });
  });
  // A name that is gone fails its other checks too.
  const gone = new Set(
    breaks.filter((each) => each.endsWith(' is gone')).map((each) => each.split(' ', 2).join(' ')),
  );
  return [...new Set(breaks)].filter(
    (each) => each.endsWith(' is gone') || !gone.has(each.split(/[ .]/, 2).join(' ')),
  );
}
