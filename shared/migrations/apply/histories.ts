/** One baseline reaches every stage. Another record of the same files can show that a stage is behind it, or ahead. */
import { sqlState } from '../../engines/postgres/driver/connection-errors.ts';
import type { Folder, SqlFile } from '../folder/folder.ts';
import { byNumber, isRepeatable } from '../read/names.ts';
import type { History, Select } from '../tools/tool.ts';
import { TOOLS } from '../tools/tools.ts';
import { underOtherIds } from './match.ts';
import type { Entry, FileRecord } from './record.ts';
import { withRepair } from './refusal.ts';
import type { Send } from './sessions.ts';
import type { Traces } from './traces.ts';

export interface OtherRecord {
  /** What an error calls it. */
  readonly source: string;
  /** A file of the folder that has not run. */
  readonly lacking: string | undefined;
  /** A file that has run beyond the folder. */
  readonly ahead?: string | undefined;
  /** Puts another tool's table out of the way. */
  readonly renameSql?: string;
}

const HISTORIES = TOOLS.flatMap((tool) => tool.history ?? []);

/**
 * Only those that list some of the numbered files. The history of Prisma or Flyway is ignored if the login cannot read
 * it, and once the record has an entry.
 */
export async function otherRecordsOf(
  send: Send,
  folder: Folder,
  entries: readonly Entry[],
  traces: Traces,
): Promise<OtherRecord[]> {
  const numbered = folder.files.filter(({ name }) => !isRepeatable(name));
  const names = numbered.map(({ name }) => name);
  const records: OtherRecord[] = [];
  for (const [id, files] of underOtherIds(folder, entries)) {
    const ran = [...files].map(({ name }) => name);
    if (ran.length > 0) records.push({ source: `the record of "${id}"`, lacking: lackingIn(ran, numbered) });
  }
  for (const history of HISTORIES) {
    if (entries.length > 0 && !history.alwaysCounts) continue;
    for (const table of traces.historyTables(history.table)) {
      const ran = await history.read(selectFrom(send, table, history), names);
      if (!ran.some((name) => names.includes(name))) continue;
      records.push({
        source: history.table,
        lacking: lackingIn(ran, numbered),
        ahead: aheadIn(ran, names, history),
        renameSql: `ALTER TABLE ${table} RENAME TO ${history.table}_old`,
      });
    }
  }
  return records;
}

/** Before the baseline, the old tool may have run a branch's file on this stage. The branch's merge must not run it again. */
export async function refuseListedFiles(
  send: Send,
  late: readonly SqlFile[],
  record: FileRecord,
  traces: Traces,
): Promise<void> {
  const names = late.map(({ name }) => name);
  for (const history of HISTORIES) {
    for (const table of traces.historyTables(history.table)) {
      const ran = await history.read(selectFrom(send, table), names);
      const listed = late.find(({ name }) => ran.includes(name));
      if (listed === undefined) continue;
      throw withRepair(
        [
          `${listed.name} is new to Relaybox, but ${table} says that it has run here. So no file ran.`,
          `Record the file. If that history is wrong, and the file must still run here, rename the table ${table} instead.`,
        ],
        record.noteSql(listed),
      );
    }
  }
}

function selectFrom(send: Send, table: string, { alwaysCounts }: Pick<History, 'alwaysCounts'> = {}): Select {
  return async (columns, clauses) => {
    try {
      return await send(`SELECT ${columns} FROM ${table} ${clauses}`);
    } catch (error) {
      // Class 42 has the errors for a missing right, and for a missing column.
      if (alwaysCounts || !sqlState(error)?.startsWith('42')) throw error;
      return [];
    }
  };
}

function lackingIn(ran: readonly string[], numbered: readonly SqlFile[]): string | undefined {
  return numbered.find(({ name, statements }) => statements.length > 0 && !ran.includes(name))?.name;
}

function aheadIn(ran: readonly string[], names: readonly string[], { aheadBy }: History): string | undefined {
  const later =
    aheadBy === 'time'
      ? ran.slice(ran.indexOf(names.findLast((name) => ran.includes(name)) ?? ''))
      : ran.filter((name) => byNumber(name, names.at(-1) ?? '') > 0);
  return later.find((name) => !isRepeatable(name) && !names.includes(name));
}
