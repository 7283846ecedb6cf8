import { appendFile, mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { errorText } from '../../../shared/core/error-text.ts';
import { sqlNumber } from '../../../shared/engines/sqlserver/driver/connection-errors.ts';
import { migrate } from '../../../shared/engines/sqlserver/schema/migrate.ts';
import { foundationSql } from '../../../shared/engines/sqlserver/schema/migration-steps.ts';
import { createSqlServerDatabase } from '../../support/engine/sqlserver-database.ts';
import { sqlServerLegacySchema } from '../../support/legacy-schema.ts';
import { names as recordedNames } from '../../support/sqlserver-statements.ts';
import * as errors from './errors.ts';
import { type Check, type Effort, Lab, names } from './lab.ts';
import * as locks from './locks.ts';
import * as plans from './plans.ts';
import { racingSchedules } from './schedules.ts';
import { exactTraffic } from './traffic.ts';

/** The .NET package's tables keep their indexes, which gives the optimizer more to choose from. */
function onLegacyTables(check: Check, tables = names): Check {
  return {
    ...check,
    title: `${check.title}, on the .NET package's tables`,
    async prepare(lab) {
      await lab.rows(foundationSql(tables));
      await lab.rows(
        sqlServerLegacySchema.replaceAll(names.outbox, tables.outbox).replaceAll(names.inbox, tables.inbox),
      );
    },
  };
}

/** In this order, because an early failure explains later ones. */
export const checks: readonly Check[] = [
  plans.compiles,
  locks.keyOrder,
  locks.openProducer,
  plans.seeks,
  locks.fourRelays,
  locks.indexBuild,
  locks.receipts,
  errors.outages,
  errors.proxy,
  locks.supportScript,
  plans.covering,
  plans.tempdb,
  locks.serializable,
  plans.ghosts,
  errors.numbers,
  plans.history,
  plans.lastPage,
  plans.manyParked,
  plans.offlineBuild,
  locks.undecidedScript,
  locks.duplicateAdd,
  onLegacyTables(plans.compiles, recordedNames),
  onLegacyTables(locks.keyOrder),
  onLegacyTables(plans.seeks),
  onLegacyTables(plans.history),
  exactTraffic,
  errors.trigger,
  racingSchedules,
];

export interface FirstRun extends Effort {
  readonly server: string;
  readonly snapshot: 'ON' | 'OFF';
  /** Receives `report.md` and the plans. */
  readonly folder: string;
  readonly log: (line: string) => void;
}

type Outcome = 'as expected' | 'NOT AS EXPECTED' | 'ERROR' | 'measured' | 'skipped';

/** Runs each check in a database of its own. The report grows check by check, so a run that is killed still leaves one. */
export async function firstRun(run: FirstRun, chosen = checks): Promise<Outcome[]> {
  const report = join(run.folder, 'report.md');
  await mkdir(run.folder, { recursive: true });
  await writeFile(
    report,
    `# First run on SQL Server\n\nREAD_COMMITTED_SNAPSHOT ${run.snapshot}. Big tables have ${run.rows} rows.\n`,
  );
  const outcomes: Outcome[] = [];
  for (const check of chosen) {
    const number = checks.indexOf(check) + 1;
    const { outcome, seen, plans } = await attempt(check, run);
    for (const [at, xml] of plans.entries())
      await writeFile(join(run.folder, `${number}-${at + 1}.sqlplan`), xml);
    const heading = `${number}. ${check.title}: ${outcome}`;
    const parts = [
      `## ${heading}`,
      `**Expected.** ${check.expected}`,
      ...Object.entries(seen).map(([what, value]) => `**Seen.** ${what}:\n\n${indented(value)}`),
      ...(plans.length > 0 ? [`**Plans.** \`${number}-*.sqlplan\`, ${plans.length} files.`] : []),
      `**If not.** ${check.otherwise}`,
    ];
    await appendFile(report, `\n${parts.join('\n\n')}\n`);
    run.log(heading);
    outcomes.push(outcome);
  }
  return outcomes;
}

async function attempt(
  check: Check,
  run: FirstRun,
): Promise<{ outcome: Outcome } & Pick<Lab, 'seen' | 'plans'>> {
  const created = await createSqlServerDatabase(run.server, run.snapshot);
  const lab = new Lab(created.url, run);
  const { seen, plans } = lab;
  try {
    if (check === checks[0]) lab.note('Server', await lab.rows('SELECT @@VERSION AS [version]'));
    await check.prepare?.(lab);
    await migrate(lab.database, names);
    const result = await check.run(lab);
    if (typeof result === 'string') return { outcome: result, seen, plans };
    return { outcome: result ? 'as expected' : 'NOT AS EXPECTED', seen, plans };
  } catch (error) {
    lab.note('Error', { number: sqlNumber(error), error: errorText(error) });
    return { outcome: 'ERROR', seen, plans };
  } finally {
    await lab.close();
    await created
      .drop()
      .catch((error: unknown) => lab.note('The database was not dropped', errorText(error)));
  }
}

function indented(value: unknown): string {
  const lines: unknown[] = Array.isArray(value) && value.length > 0 ? value : [value];
  return lines.map((line) => `    ${JSON.stringify(line)}`).join('\n');
}
