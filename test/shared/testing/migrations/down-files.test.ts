import { expect, test, vi } from 'vitest';
import { withoutDownFiles } from '../../../../shared/testing/migrations/down-files.ts';
import { watchWarnings } from '../../../support/warnings.ts';

test.each([
  ['001_init.up.sql', '001_init.down.sql'],
  ['001_init.sql', '001_init.rollback.sql'],
  ['001-init.sql', '001-init-down.sql'],
  ['001_init.sql', '001_init_rollback.sql'],
  ['001-create-up.sql', '001-drop-down.sql'],
  ['001.do.init.sql', '001.undo.init.sql'],
  ['1_init/migration.sql', '1_init/down.sql'],
  ['V1_2__add.sql', 'U1_2__remove.sql'],
  ['001_init.sql', 'rollback/001_init.sql'],
  ['deploy/users.sql', 'revert/users.sql'],
])('beside %s, %s is skipped and named, without a warning', (up, down) => {
  const warnings = watchWarnings();
  using write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  expect(withoutDownFiles('db', [up, down])).toEqual([up]);
  expect(write).toHaveBeenCalledExactlyOnceWith(expect.stringContaining(down));
  expect(warnings()).toEqual([]);
});

test('a migration whose name only ends like a down file runs', () => {
  const names = ['001-init-up.sql', '002-add-drill-down.sql', '003 shut down.sql', '004_allow_undo.sql'];
  expect(withoutDownFiles('db', names)).toEqual(names);
});

test('a down file without an up file is skipped with a warning', () => {
  const warnings = watchWarnings();
  expect(withoutDownFiles('db', ['1_a.up.sql', '2_b.down.sql'])).toEqual(['1_a.up.sql']);
  expect(warnings()).toEqual([expect.stringContaining('2_b.down.sql')]);
});
