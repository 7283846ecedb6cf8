/**
 * Decides how a folder without a record begins. A baseline counts only where the tables are, so a new stage still runs
 * every file. A file as the baseline never lets a numbered file run, and `none` never lets a table be created again. So
 * either can stay in the stack.
 */
import { ConfigurationError } from '../../core/errors.ts';
import type { Names } from '../../engines/postgres/names.ts';
import { type Folder, NO_BASELINE, type SqlFile } from '../folder/folder.ts';
import type { QualifiedName } from '../folder/outline.ts';
import { isRepeatable } from '../read/names.ts';
import type { FoundRecord } from './find-record.ts';
import { type OtherRecord, otherRecordsOf } from './histories.ts';
import { underOtherIds } from './match.ts';
import { withStatement } from './refusal.ts';
import type { Send } from './sessions.ts';
import { type Traces, tracesOf } from './traces.ts';

const IF_BEHIND =
  'If only some have run here, deploy once with only those, and the last of them as the baseline.';
const IF_NONE = `If none has run here, set baseline: '${NO_BASELINE}'.`;

/** The files to record without running them. */
export async function baselineOf(
  send: Send,
  folder: Folder,
  found: FoundRecord,
  names: Names,
): Promise<SqlFile[]> {
  const { baseline, files } = folder;
  const traces = await tracesOf(send, files, names);
  if (baseline === NO_BASELINE) {
    if (traces.created.length === 0) return [];
    throw refusal(
      `baseline is '${NO_BASELINE}', but the database has tables that the files create: ${listOf(traces.created)}.`,
      'If the files mean other tables, write the schema before each name. If they have run here, name the last one as the baseline.',
    );
  }
  for (const { schema, error } of found.hidden) if (traces.schemas.has(schema)) throw error;

  const numbered = files.filter(({ name }) => !isRepeatable(name));
  const last = numbered.at(-1)?.name;
  if (traces.named.length === 0 && !(traces.unknowable && baseline !== undefined)) return [];
  if (baseline === undefined || baseline !== last) throw needsBaseline(folder, found, traces, last);
  if (traces.missing.length > 0) {
    throw refusal(
      `baseline says that all files have run, but the database lacks tables that they create: ${listOf(traces.missing)}.`,
      traces.created.length > 0 ? IF_BEHIND : IF_NONE,
    );
  }
  for (const other of await otherRecordsOf(send, folder, found.entries, traces)) checkLevel(other, baseline);
  return numbered;
}

function needsBaseline(folder: Folder, found: FoundRecord, traces: Traces, last: string | undefined): Error {
  const [otherId] = underOtherIds(folder, found.entries).keys();
  return refusal(
    folder.baseline === undefined
      ? `The database has no record of the files of "${folder.id}", but has tables that they name: ${listOf(traces.named)}. Running a file again could destroy data.`
      : `The database has no record of the files of "${folder.id}", and the baseline ${folder.baseline} is not the last of them.`,
    otherId !== undefined && `They have run under the id "${otherId}", so you can use that id.`,
    last !== undefined && `If all have run here, set baseline: '${last}' in addMigration. ${IF_BEHIND}`,
    traces.created.length === 0 && IF_NONE,
  );
}

function checkLevel({ source, lacking, ahead, renameSql }: OtherRecord, baseline: string): void {
  if (lacking === undefined && ahead === undefined) return;
  const error = lacking
    ? refusal(`baseline says that all files have run, but ${source} lacks ${lacking}.`, IF_BEHIND)
    : refusal(
        `${source} lists ${ahead}, which comes after the baseline ${baseline}, and could later run twice.`,
        'Deploy with every file that has run here, and the last of them as the baseline.',
      );
  if (renameSql === undefined) throw error;
  throw withStatement([error.message, `Only if ${source} is out of date, rename it.`], renameSql);
}

function listOf(tables: readonly QualifiedName[]): string {
  const shown = tables.slice(0, 3).map(({ schema, name }) => (schema ? `${schema}.${name}` : name));
  return shown.join(', ') + (tables.length > shown.length ? ` and ${tables.length - shown.length} more` : '');
}

function refusal(problem: string, ...advice: (string | false)[]): Error {
  const link = 'See docs/migrations.md#a-database-that-has-the-tables.';
  return new ConfigurationError([problem, 'So no file ran.', ...advice, link].filter(Boolean).join(' '));
}
