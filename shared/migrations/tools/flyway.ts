import { join, posix } from 'node:path';
import { readTextFile } from '../../core/text-file.ts';
import type { Select, Tool } from './tool.ts';

interface Row {
  readonly version: string;
  readonly type: string;
  readonly script: string;
}

const { compare } = new Intl.Collator('en', { numeric: true });

export const flyway: Tool = {
  downFile: /(?:^|\/)U\d[\d._]*__[^/]*$/,
  substitutes: (name) => /(?:^|\/)(?:V[\d._]+|R)__[^/]*$/.test(name),
  // A file's other settings decide whether and how it runs.
  isMetadata: (name, folder) =>
    name.endsWith('.sql.conf') &&
    /^\s*executeInTransaction\s*=\s*\w+\s*$/.test(readTextFile(join(folder, name))),
  history: { table: 'flyway_schema_history', aheadBy: 'name', read: readHistory },
};

/**
 * Repeatable migrations run after all others, and again when they change. Removing one undoes nothing. If a numbered
 * file drops its view, it runs again only once its own SQL changes.
 */
export function isRepeatable(name: string): boolean {
  return /(?:^|\/)R__[^/]*$/.test(name);
}

/** `V1_2` and `V1.2` are one version. */
export function withDottedVersion(name: string): string {
  return name.replace(/(?<=^|\/)V\d+(?:[._]\d+)*(?=__)/, (version) => version.replaceAll('_', '.'));
}

/** Flyway knows a file by its version. A later row can take an earlier one back, and its baseline stands for all up to it. */
async function readHistory(select: Select, names: readonly string[]): Promise<string[]> {
  const rows = await select<Row>(
    'version, type, script',
    'WHERE success AND version IS NOT NULL ORDER BY installed_rank',
  );
  // Another service's history has the same versions.
  const scripts = new Set(rows.map(({ script }) => posix.basename(script)));
  if (!names.some((name) => scripts.has(posix.basename(name)))) return [];

  const applied = new Map<string, Row>();
  for (const row of rows) {
    if (/^(?:DELETE|UNDO)/.test(row.type)) applied.delete(canonical(row.version));
    else applied.set(canonical(row.version), row);
  }
  const baseline = rows.findLast(({ type }) => type.endsWith('BASELINE'));
  const hasRun = (version: string): boolean =>
    applied.has(version) || (baseline !== undefined && compare(version, canonical(baseline.version)) < 0);
  const versions = new Set(names.map(versionOf));
  const others = [...applied].filter(([version, { type }]) => type === 'SQL' && !versions.has(version));
  // Beside the last file, only its version decides where such a file sorts.
  const lastFolder = posix.dirname(names.at(-1) ?? '');
  return [
    ...names.filter((name) => hasRun(versionOf(name))),
    ...others.map(([, { script }]) => posix.join(lastFolder, posix.basename(script))),
  ];
}

function versionOf(name: string): string {
  return canonical(posix.basename(name).replace(/^V|__.*|\.sql$/gi, ''));
}

/** `01_2.0` is the version `1.2`. */
function canonical(version: string): string {
  return version
    .replaceAll('_', '.')
    .replace(/\b0+(?=\d)/g, '')
    .replace(/(?:\.0)+$/, '');
}
