import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { withoutDownFiles } from '../../../../shared/migrations/read/down-files.ts';
import { scratchFolder } from '../../../support/scratch.ts';
import { watchWarnings } from '../../../support/warnings.ts';

const CREATE = 'CREATE TABLE orders (id int);';
const DROP = 'DROP TABLE orders;';
const UPDATE = 'UPDATE orders SET id = 1;';

/** The files that run in a folder with these scripts. */
function running(scripts: Readonly<Record<string, string | Buffer>>): string[] {
  const folder = scratchFolder();
  for (const [name, script] of Object.entries(scripts)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), script);
  }
  return withoutDownFiles(folder, Object.keys(scripts));
}

test.each([
  ['001_init.up.sql', '001_init.down.sql'],
  ['001_init.sql', '001_init.rollback.sql'],
  ['001-init.sql', '001-init-down.sql'],
  ['001_init.sql', '001_init_rollback.sql'],
  ['001-create-up.sql', '001-drop-down.sql'],
  ['001-create-orders.sql', '001-drop-orders-down.sql'],
  ['1_init/migration.sql', '1_init/rollback.sql'],
  ['001_create.sql', 'undo/001_drop.sql'],
  ['001.do.init.sql', '001.undo.init.sql'],
  ['1_init/migration.sql', '1_init/down.sql'],
  ['V1_2__add.sql', 'U1_2__remove.sql'],
  ['001_init.sql', 'rollback/001_init.sql'],
  ['deploy/users.sql', 'revert/users.sql'],
])('beside %s, %s is skipped and named, without a warning', (up, down) => {
  const warnings = watchWarnings();
  using write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  expect(running({ [up]: CREATE, [down]: DROP })).toEqual([up]);
  expect(write).toHaveBeenCalledExactlyOnceWith(expect.stringContaining(down));
  expect(warnings()).toEqual([]);
});

test('a migration whose name only ends like a down file runs', () => {
  const names = ['001-init-up.sql', '002-add-drill-down.sql', '003 shut down.sql', '004_allow_undo.sql'];
  const warnings = watchWarnings();
  expect(running(Object.fromEntries(names.map((name) => [name, CREATE])))).toEqual(names);
  expect(warnings()).toEqual([]);
});

test('a down file without an up file is skipped with a warning', () => {
  const warnings = watchWarnings();
  expect(withoutDownFiles('db', ['1_a.up.sql', '2_b.down.sql'])).toEqual(['1_a.up.sql']);
  expect(warnings()).toEqual([expect.stringContaining('2_b.down.sql')]);
});

test.each([
  ['3-plans.sql', CREATE, 'rollback/3-restore-old-plan.sql', 'INSERT INTO orders VALUES (1);'],
  ['1-drop-orders.sql', DROP, '1-restore-orders-down.sql', CREATE],
  ['1-renumber.sql', UPDATE, '1-number-back-down.sql', UPDATE],
  ['1-create.sql', CREATE, 'undo/all.sql', DROP],
  ['drop.sql', 'DROP TABLE IF EXISTS public."orders" CASCADE;', 'rollback/restore.sql', CREATE],
  ['narrow.sql', 'ALTER TABLE t DROP note;', 'rollback/widen.sql', 'ALTER TABLE t ADD note text;'],
])('beside %s (%s), %s (%s) is skipped with a warning', (up, upScript, name, script) => {
  const warnings = watchWarnings();
  expect(running({ [up]: upScript, [name]: script })).toEqual([up]);
  expect(warnings()).toEqual([expect.stringContaining(`Skipped ${name}`)]);
});

test.each([
  ['20240101-create.sql', '20240101-add-drill-down.sql', 'CREATE TABLE levels ();'],
  ['20240101-create.sql', '20240101-remove-drill-down.sql', 'DROP TABLE drill_down;'],
  ['1-create.sql', '2-remove-drill-down.sql', 'ALTER TABLE reports DROP COLUMN drilldown;'],
  ['1-create.sql', '2-round-down.sql', UPDATE],
  ['1_create.sql', '1_drop_orders_down.sql', DROP],
  ['1-create.sql', '2-lock-down.sql', 'REVOKE ALL ON orders FROM PUBLIC;'],
  ['1-create.sql', '2-slim-down.sql', 'ALTER TABLE orders DROP COLUMN id;'],
  ['orders/1-create.sql', 'undo/2-create-history.sql', 'CREATE TABLE history ();'],
  ['orders/1-create.sql', 'Verify/2-create-codes.sql', 'CREATE TABLE codes ();'],
])('beside %s, %s (%s) runs with a warning', (up, name, script) => {
  const warnings = watchWarnings();
  expect(running({ [up]: CREATE, [name]: script })).toEqual([up, name]);
  expect(warnings()).toEqual([expect.stringContaining(`Running ${name}`)]);
});

test.each([
  ['comments', `-- Down: don't create\r${DROP} /* add\n nothing */`],
  ['UTF-16', Buffer.from(`\uFEFF${DROP}`, 'utf16le')],
])('a down file is told by its code, also with %s', (_, script) => {
  const warnings = watchWarnings();
  using _write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  expect(running({ '1-create.sql': CREATE, '1-tear-down.sql': script })).toEqual(['1-create.sql']);
  expect(warnings()).toEqual([]);
});
