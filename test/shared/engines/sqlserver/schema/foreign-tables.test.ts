import { expect, test } from 'vitest';
import { sqlServerNames } from '../../../../../shared/engines/sqlserver/names.ts';
import { neededOf } from '../../../../../shared/engines/sqlserver/schema/foreign-tables.ts';
import { migrationSteps } from '../../../../../shared/engines/sqlserver/schema/migration-steps.ts';
import { sqlServerLegacySchema } from '../../../../support/legacy-schema.ts';

const names = sqlServerNames();
const statements = migrationSteps(names).flatMap(({ text }) => text.split(/;$/m));

test.each(neededOf(names))(
  '$name is refused only for a column without which a step fails',
  ({ name, columns }) => {
    const using = statements.filter((text) =>
      [`ON ${name}`, `FROM ${name}`, `ALTER TABLE ${name} ADD`].some((use) => text.includes(use)),
    );
    expect(columns.filter((column) => !using.some((text) => text.includes(`[${column}]`)))).toEqual([]);
  },
);

test("the .NET package's tables have every needed column", () => {
  for (const { name, columns } of neededOf(names).filter(({ setting }) => setting)) {
    const table = sqlServerLegacySchema.split(';').find((text) => text.includes(`CREATE TABLE ${name}`));
    for (const column of columns) expect(table).toContain(`[${column}]`);
  }
});
