/**
 * The test kit reads the layouts of many tools, and node-pg-migrate only its own. So a folder can pass the tests, and then
 * drop a table in a deployment. In doubt this check is silent, because a function with its own filter works.
 */
import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { firstTokens } from '../../../shared/engines/postgres/tokens.ts';
import { verdictsOn } from '../../../shared/migrations/read/down-files.ts';
import { filesIn } from '../../../shared/migrations/read/files.ts';
import { isSql } from '../../../shared/migrations/read/names.ts';
import { psql, statementsOf } from '../../../shared/migrations/read/psql.ts';
import { type ScriptSyntax, stepsOf } from '../../../shared/migrations/read/script.ts';
import { upHalfOf } from '../../../shared/migrations/tools/node-pg-migrate.ts';
import { ownCodeOf } from '../bundling/bundler.ts';

const FILTER = /\b(?:ignorePattern|useGlob|migrationLoaderStrategies|readdir|glob)|[{,]file[:,}]/;
const MOVE = 'Or let Relaybox apply the folder: docs/migrations.md#a-database-that-has-the-tables';
/** Reads only the markers of a script. */
const MARKERS: ScriptSyntax = { ...psql, command: /(?!)/, finish: (steps) => steps.flatMap(statementsOf) };

/** Throws if `entry` would run a down script of the folder, or none of its SQL files. */
export function refuseMisreadFolder(entry: string, folder: string): void {
  if (!runsWholeFolder(ownCodeOf(entry), basename(folder))) return;
  const problem = problemOf(folder);
  if (problem !== undefined) throw new Error(`${problem} ${MOVE}`);
}

function runsWholeFolder(code: string, folder: string): boolean {
  if (!code.includes('"node-pg-migrate"') || FILTER.test(code)) return false;
  const name = `${folder.replace(/\W/g, '\\$&')}/?`;
  const here = String.raw`(?:__dirname|import\.meta\.dirname)`;
  const spellings = [
    String.raw`\x60\$\{${here}\}/${name}\x60`,
    String.raw`${here}\+"/${name}"`,
    String.raw`[\w.]+\(${here},"[./]*${name}"\)`,
    String.raw`"(?:\./)?${name}"`,
  ];
  const path = `(?:${spellings.join('|')})[,;}]`;
  // The option `dir` must be exactly that path, or a variable that holds it.
  const variable = /[{,]dir:(\w+)[,}]/.exec(code)?.[1] ?? /[{,](dir)[,}]/.exec(code)?.[1];
  return new RegExp(variable ? `\\b${variable}=${path}` : `[{,]dir:${path}`).test(code);
}

function problemOf(folder: string): string | undefined {
  const all = filesIn(folder);
  const verdicts = verdictsOn(folder, all.filter(isSql));
  const skipped = verdicts.find(({ runs }) => runs);
  if (skipped && !all.some((name) => /^[^/]*\.(?:sql|[cm]?[jt]s)$/i.test(name)))
    return `${join(folder, skipped.name)} would not run, nor would any other file, because node-pg-migrate reads no subfolders. Move the files up.`;
  for (const { name, runs, doubt } of verdicts.filter((each) => !each.name.includes('/'))) {
    const file = join(folder, name);
    const sql = upHalfOf(readFileSync(file, 'utf8').replace(/^\uFEFF|\0/g, ''));
    const isDown = !runs && (doubt === undefined || /\.down\.sql$/i.test(name));
    // node-pg-migrate refuses a folder that lacks a file which it has run.
    if (isDown && firstTokens(sql, 1).length > 0)
      return `${file} undoes a migration, but node-pg-migrate would run it as one. Empty that file.`;
    if (stepsOf(sql, MARKERS).length < statementsOf({ sql, line: 1 }).length)
      return `${file} has a down section that node-pg-migrate would run too. Begin the two sections with "-- Up Migration" and "-- Down Migration".`;
  }
  return undefined;
}
