/** Tells the files that undo or check a migration from those whose names only look like it. */
import { posix } from 'node:path';
import { warnOnce } from '../../core/warn.ts';

/** Marks that mean nothing else: those of golang-migrate, Diesel, yoyo, Postgrator, Flyway and Sqitch. */
const SURE = [
  /(?:^|[./])(?:down|rollback)\.sql$/i,
  /\.undo(?:\.[^/]*)?\.sql$/i,
  /(?:^|\/)U\d[\d._]*__[^/]*$/,
  /(?:^|\/)(?:down|revert|verify|rollbacks?|undo)\//i,
];
/** These can also end the name of a migration, as in `002-add-drill-down.sql`. */
const DOWN = /[-_. ](?:down|rollback|revert|undo)\.sql$/i;
const UP = /(?:[-_. ]up)?\.sql$/i;

/** Leaves out the down files of a folder, and says which. `names` are relative to it. */
export function withoutDownFiles(folder: string, names: readonly string[]): string[] {
  const candidates = names.filter((name) => !isSure(name));
  const skipped = names.filter((name) => isSure(name) || candidates.some((up) => undoes(name, up)));
  const kept = names.filter((name) => !skipped.includes(name));
  const alone = skipped.filter((name) => isSure(name) && !kept.some((up) => belongsTo(name, up)));
  const paired = skipped.filter((name) => !alone.includes(name));
  // Down files are no mistake, so this is no warning.
  if (paired.length > 0) process.stderr.write(`Skipped the down files in ${folder}: ${paired.join(', ')}\n`);
  if (alone.length > 0) {
    warnOnce(
      `Skipped ${alone.join(', ')} in ${folder}, because the name marks a down file. No up file goes with it. To run it, rename it or list it in the migrations.`,
    );
  }
  return kept;
}

function isSure(name: string): boolean {
  return SURE.some((mark) => mark.test(name));
}

/** `1-x-down.sql` undoes `1-x.sql`, `1-x-up.sql` and `1-y-up.sql`. */
function undoes(name: string, up: string): boolean {
  if (!DOWN.test(name) || DOWN.test(up)) return false;
  if (name.replace(DOWN, '') === up.replace(UP, '')) return true;
  const beside = posix.dirname(name) === posix.dirname(up);
  return (
    beside && /[-_. ]up\.sql$/i.test(up) && versionOf(name) !== undefined && versionOf(name) === versionOf(up)
  );
}

/** A sure down file goes with a file of its version or its name, or with the other file of its folder. */
function belongsTo(name: string, up: string): boolean {
  const stem = (path: string) => posix.basename(path).replace(/\..*/, '');
  if (/(?:^|\/)(?:down|rollback)\.sql$/i.test(name)) return posix.dirname(name) === posix.dirname(up);
  return stem(name) === stem(up) || (versionOf(name) !== undefined && versionOf(name) === versionOf(up));
}

function versionOf(name: string): string | undefined {
  return /^[UV]?(\d+(?:[-._]\d+)*)/.exec(posix.basename(name))?.[1];
}
