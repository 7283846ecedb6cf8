/** A reader can follow all pages that continue the start guide's project, in one project. */
import { globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { testRelaybox } from '../../shared/testing/index.ts';
import { scratchFolder } from '../support/scratch.ts';

const read = (path: string): string => readFileSync(path, 'utf8').replaceAll('\r\n', '\n');
const MIGRATION = /`(migrations\/\w+\.sql)`.*?^```sql\n(.*?)^```/gms;

/** Its first section shows another handler for the start guide's type, which takes the place of that one. */
const withoutAlternative = (page: string): string => page.replace(/^## React twice.*?(?=^## )/ms, '');

const withTables = globSync('docs/**/*.md', { exclude: ['docs/api'] })
  .map(read)
  .filter((page) => page.match(MIGRATION) && /^# Get started|\((\.\.\/)?start\.md/.test(page));
const withoutTables = ['docs/producing.md', 'docs/guides/test-your-handlers.md'].map(read);
const pages = [...withTables, ...withoutTables].map(withoutAlternative);

const migrations = pages.flatMap((page) => [...page.matchAll(MIGRATION)]);
const blocks = pages.flatMap((page) => page.match(/(?<=^```ts\n).*?(?=^```)/gms) ?? []);
const files = blocks.filter((code) => /^\/\/ (functions|lib|test)\//.test(code));

const namesIn = (texts: readonly string[], pattern: RegExp): string[] =>
  texts.flatMap((text) => [...text.matchAll(pattern)].map(([, name]) => name));

test.each([
  ['file', 'functions/write-invoice.ts', namesIn(files, /^\/\/ (\S+)/g)],
  ["migration's number", '001', migrations.map(([, name]) => /\d+/.exec(name)[0])],
  ['handled type', 'order.placed', namesIn(files, /inboxHandler\b[^(\n]*\(\s*\{ messageType: '(.*?)'/g)],
  ['id in the stack', 'Relaybox', namesIn(blocks, /\(this, '(\w+)'/g)],
  ['id in the construct', 'WriteInvoice', namesIn(blocks, /relaybox\.add\w+\('(\w+)'/g)],
])('no two pages use the same %s', (_, ofStartGuide, names) => {
  expect(names).toContain(ofStartGuide);
  expect(names.filter((name, at) => names.indexOf(name) < at)).toEqual([]);
});

test("all pages' migrations run on one database", async () => {
  const folder = scratchFolder();
  mkdirSync(`${folder}/migrations`);
  for (const [, name, sql] of migrations) writeFileSync(`${folder}/${name}`, sql);
  // A page creates roles, so this box has a server of its own.
  const box = await testRelaybox({
    migrations: `${folder}/migrations`,
    tables: { schema: 'relaybox' },
    logins: true,
  });
  onTestFinished(() => box.close());
  const tables = await box.query("SELECT tablename FROM pg_tables WHERE schemaname = 'public'");
  expect(tables.map(({ tablename }) => tablename)).toEqual(
    expect.arrayContaining(['orders', 'reminders', 'members', 'charges', 'shipments']),
  );
});
