import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, delimiter, join } from 'node:path';
import { expect, test } from 'vitest';
import { scratchFolder } from '../support/scratch.ts';
import { writeSnippets, writeTsconfig } from '../support/snippets.ts';
import { toolPath } from '../support/tools.ts';

const page = readFileSync('docs/guides/test-your-handlers.md', 'utf8');
const section = page.slice(page.indexOf('## Find a forgotten `await`'));
const [, settings] = /```json\n(.*?)```/s.exec(section);
const [, command] = /^npx oxlint (.*)/m.exec(section);

const producer = (imports, statement) => `${imports}
  import { asPool, withTransaction } from 'relaybox/postgres/lambda';
  export const handler = () => withTransaction(async ({ tx, outbox }) => {
    await tx.query('SELECT 1');
    ${statement};
  });`;

const CALLS = {
  'drizzle.ts': [
    "import { drizzle } from 'drizzle-orm/node-postgres'; import { pgTable, text } from 'drizzle-orm/pg-core';",
    "drizzle({ client: asPool(tx) }).insert(pgTable('orders', { id: text() })).values({ id: 'a' })",
  ],
  'knex.ts': [
    "import knex from 'knex';",
    "knex({ client: 'pg', connectionPool: asPool(tx) })('orders').insert({ id: 'a' })",
  ],
  'outbox.ts': ['', "outbox.add({ destination: 'orders', messageType: 'order.placed', payload: {} })"],
};

/** Runs the page's command in the start guide's project, with the three calls among its functions. */
function lint(prefix) {
  const folder = scratchFolder();
  writeSnippets(folder);
  writeTsconfig(folder);
  const cwd = join(folder, 'docs/start.md');
  writeFileSync(join(cwd, '.oxlintrc.json'), settings);
  for (const [name, [imports, call]] of Object.entries(CALLS))
    writeFileSync(join(cwd, 'functions', name), producer(imports, prefix + call));
  // Otherwise the repository's .gitignore would hide the scratch folder.
  mkdirSync(join(cwd, '.git'));
  const { stdout, status } = spawnSync(
    process.execPath,
    [join(toolPath('oxlint'), 'bin/oxlint'), ...command.split(' '), '--format=json'],
    { cwd, encoding: 'utf8', env: { ...process.env, PATH: toolPath('.bin') + delimiter + process.env.PATH } },
  );
  const { diagnostics, number_of_files: files } = JSON.parse(stdout);
  return {
    status,
    files,
    found: diagnostics.map(({ filename, code }) => `${basename(filename)} ${code}`).sort(),
  };
}

test("the page's lint settings flag each forgotten await, and none of the start guide's functions", () => {
  const found = Object.keys(CALLS).map((name) => `${name} typescript(no-floating-promises)`);
  expect(lint('')).toEqual({ status: 1, files: 5, found });
});

test('they pass once the calls are awaited', () => {
  expect(lint('await ')).toEqual({ status: 0, files: 5, found: [] });
});
