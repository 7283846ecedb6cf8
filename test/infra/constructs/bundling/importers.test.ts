import { expect, test } from 'vitest';
import { importersOf } from '../../../../infra/constructs/bundling/importers.ts';

/** The importers of `mysql2` in a bundle whose entry imports this file. */
function importers(file: string): string[] {
  return importersOf('mysql2', 'api.ts', {
    'api.ts': { imports: [{ path: file }] },
    [file]: { imports: [{ path: 'mysql2/promise', external: true }, { path: 'api.ts' }] },
  });
}

test.each([
  'node_modules/knex/lib/index.js',
  'node_modules/@mikro-orm/knex/index.js',
  '../node_modules/.pnpm/typeorm@1.1.4/node_modules/typeorm/index.js',
  '..\\node_modules\\knex\\lib\\index.js',
  '../.yarn/cache/knex-npm-3.1.0-1a2b3c.zip/node_modules/knex/lib/index.js',
  '.yarn\\__virtual__\\typeorm-virtual-4d5e\\0\\cache\\typeorm-npm-1.1.4-6f7a.zip\\node_modules\\typeorm\\index.js',
])('%s imports every driver, so it does not count', (file) => {
  expect(importers(file)).toEqual([]);
});

test.each([
  'node_modules/@acme/knex/index.js',
  'node_modules/@acme/db/dist/typeorm/index.js',
  'node_modules\\knex-reports\\index.js',
  '.yarn/cache/@acme-db-npm-1.0.0-1a2b3c.zip/node_modules/@acme/db/index.js',
])('%s counts as an importer', (file) => {
  expect(importers(file)).toEqual([file]);
});
