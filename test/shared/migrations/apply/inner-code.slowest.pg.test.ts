import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { readFolder } from '../../../../shared/migrations/folder/read-folder.ts';
import { projectFolder } from '../../../support/project-folder.ts';
import { stage } from '../../../support/stage.ts';

const ROWS = 500_000;
const values = Array.from({ length: ROWS }, (_, n) => `(${n},'a${n} b${n} c${n} d e')`);
const INSERT = `INSERT INTO seeds VALUES ${values.join()};`;

/** Runs the function in a process of its own, and prints that process's peak memory in kB. */
const PROGRAM = `
  import { readFileSync } from 'node:fs';
  import { folderFunction } from './shared/lambda/postgres/sql-folder.ts';
  const [file, url] = process.argv.slice(1);
  const handler = folderFunction(JSON.parse(readFileSync(file, 'utf8')), { database: { url }, tables: {} });
  await handler({}, { getRemainingTimeInMillis: () => 600_000 });
  console.log(process.resourceUsage().maxRSS);`;

test.each([
  ['a table', 'LOCK seeds'],
  ['a row', 'INSERT INTO seeds VALUES (0)'],
])(
  "an INSERT of 18 MB that was cancelled in its wait for %s stays within the function's 512 MB",
  async (_, held) => {
    expect(INSERT.length).toBeGreaterThan(18e6);
    const db = await stage('CREATE TABLE seeds (id int PRIMARY KEY, name text)');
    const folder = { id: 'Seeds', baseline: 'none', files: readFolder(projectFolder({ '1.sql': INSERT })) };
    const file = `${projectFolder({ 'folder.json': JSON.stringify(folder) })}/folder.json`;
    const release = await db.hold(held);
    // A process inherits its parent's peak, so a small shell stands between the two.
    const command = [process.execPath, '--input-type=module', '-e', PROGRAM, file, db.url];
    const deployment = promisify(execFile)('sh', ['-c', '"$@"; exit $?', 'sh', ...command]);
    // The first warning says that the migration will try again.
    deployment.child.stderr.once('data', release);
    const { stdout, stderr } = await deployment;
    expect(stderr).toContain('will try again');
    expect(Number(stdout.trim().split('\n').at(-1)) / 1024).toBeLessThan(512);
    expect(await db.value('SELECT count(*) FROM seeds')).toBe(String(ROWS));
  },
);
