/** Compares a folder with its record. It refuses what could run a file twice, or in another order than the tests do. */
import { digestOf, type Folder, type SqlFile } from '../folder/folder.ts';
import { inOrder, isRepeatable } from '../read/names.ts';
import { type Pairs, pairUp, underOtherIds } from './match.ts';
import { type Entry, type FileRecord, fits } from './record.ts';
import { withStatement } from './refusal.ts';

/** A file to run, with its entry if it has one. */
export interface Pending {
  readonly file: SqlFile;
  readonly entry: Entry | undefined;
}

const START_AGAIN = 'On a laptop, you can start again: docs/migrations.md#start-again-on-a-laptop.';
const OTHER_FOLDER = "If that was another service's file, give this addMigration another id.";

export class Plan {
  readonly #folder: Folder;
  readonly #record: FileRecord;
  readonly #all: readonly Entry[];
  readonly #pairs: Pairs;
  /** This folder's entries, oldest first. */
  readonly #entries: readonly Entry[];
  /** Those whose file is not in the folder. */
  readonly #unpaired: ReadonlySet<Entry>;

  constructor(folder: Folder, record: FileRecord, all: readonly Entry[]) {
    this.#folder = folder;
    this.#record = record;
    this.#all = all;
    this.#entries = all.filter(({ id }) => id === folder.id);
    this.#pairs = pairUp(folder.files, this.#entries);
    const paired = new Set(this.#pairs.values());
    this.#unpaired = new Set(this.#entries.filter((entry) => !paired.has(entry)));
  }

  /** Record these before you call `pending`, because the statements in its errors use the new names. */
  renames(): { from: string; to: string }[] {
    const renames = [...this.#pairs]
      .map(([file, entry]) => ({ from: entry.name, to: file.name }))
      .filter(({ from, to }) => from !== to);
    const taken = new Set(renames.map(({ to }) => to));
    for (const entry of this.#unpaired) if (taken.has(entry.name)) throw this.#removed(entry);
    return renames;
  }

  /** The files to run, in order. */
  pending(): Pending[] {
    const pending = this.#folder.files
      .map((file) => ({ file, entry: this.#pairs.get(file) }))
      .filter(({ file, entry }) => !entry || entry.progress !== null || !fits(entry, file));
    const numbered = pending.filter(({ file }) => !isRepeatable(file.name));
    for (const { file, entry } of numbered) if (entry && !fits(entry, file)) throw this.#changed(file, entry);
    this.#checkMissing(pending);
    if (numbered[0]) this.#checkOrder(numbered[0].file);
    this.#checkOtherIds(numbered);
    return pending;
  }

  /** Only the folder of an older commit may lack files. That one has nothing new. */
  #checkMissing(pending: readonly Pending[]): void {
    const history = this.#entries.filter(hasRunOnce);
    const missing = history.filter((entry) => this.#unpaired.has(entry));
    if (!missing[0]) return;
    // The two orders differ after a merged hotfix.
    const areNewest = [history, history.toSorted((a, b) => inOrder(a.name, b.name))].some((ordered) =>
      ordered.slice(-missing.length).every((entry) => this.#unpaired.has(entry)),
    );
    if (!areNewest || pending.some(({ file }) => !isRepeatable(file.name))) throw this.#removed(missing[0]);
    const unseen = pending.find(({ file, entry }) => !entry?.earlier.includes(digestOf(file) ?? ''));
    if (unseen)
      throw this.#removed(missing[0], `${unseen.file.name} has a text that never ran here, and may not fit.`);
  }

  #checkOrder(next: SqlFile): void {
    const { files } = this.#folder;
    const later = files.slice(files.indexOf(next) + 1).findLast((file) => hasRunOnce(this.#pairs.get(file)));
    if (!later) return;
    throw withStatement(
      [
        `${next.name} sorts before ${later.name}, which has run. So no file ran. Rename it so that it comes last.`,
        'If another stage has run it, see docs/migrations.md#merge-a-hotfix.',
        'Or run it by hand in this database, without any down section, and then record it:',
      ],
      this.#record.noteSql(next),
    );
  }

  #checkOtherIds(numbered: readonly Pending[]): void {
    for (const [id, files] of underOtherIds(this.#folder, this.#all)) {
      const twin = numbered.find(({ file }) => files.has(file))?.file;
      if (!twin) continue;
      throw withStatement(
        [
          `${twin.name} has already run here under the id "${id}". So no file ran.`,
          'Constructs that share a folder must use one id. To keep both ids, record the file under this one too:',
        ],
        this.#record.noteSql(twin),
      );
    }
  }

  #changed(file: SqlFile, { progress }: Entry): Error {
    return withStatement(
      [
        progress
          ? `${file.name} has run up to its statement ${progress.statements}, and that part was changed. So no file ran. Restore that part, and change only the rest.`
          : `${file.name} was changed after it ran. So no file ran. Restore it, and put the change into a new file. ${OTHER_FOLDER}`,
        START_AGAIN,
        'If this database already has all that the new text does, record it:',
      ],
      this.#record.noteSql(file),
    );
  }

  #removed(entry: Entry, reason?: string): Error {
    return withStatement(
      [
        `${entry.name} has run, but is not in the folder.`,
        reason,
        'So no file ran. Restore it, and undo it in a new file. For a squash, see docs/migrations.md#squash-the-files.',
        OTHER_FOLDER,
        START_AGAIN,
        'If you have undone it by hand in this database, forget it:',
      ],
      this.#record.forgetSql(entry),
    );
  }
}

/** True for a numbered file of which something has committed. */
function hasRunOnce(entry: Entry | undefined): boolean {
  return entry !== undefined && !isRepeatable(entry.name) && entry.progress?.statements !== 0;
}
