/** A folder of SQL files, as the synth has read it. The deployed function gets this, and reads no SQL file itself. */
export interface Folder {
  /** The id of `addMigration`, under which the files are recorded. */
  readonly id: string;
  readonly baseline?: string;
  /** In the order in which they run. */
  readonly files: readonly SqlFile[];
}

export interface SqlFile {
  /** The path within the folder, with forward slashes. */
  readonly name: string;
  /** Without the file's own `COMMIT`s. */
  readonly statements: readonly Statement[];
}

export interface Statement {
  readonly sql: string;
  readonly line: number;
  /** Of the file up to and including this statement. Databases store it, so its formula must never change. */
  readonly digest: string;
  /** A transaction ends after it. The last statement of a file always has this. */
  readonly commits?: boolean;
  /** A dump's owner, grant or setting, which this server may lack. */
  readonly ofOtherServer?: boolean;
}

/** The file beside the function's bundle that holds its `Folder`. */
export const FOLDER_JSON = 'folder.json';

/** The baseline which says that no file has run. */
export const NO_BASELINE = 'none';

/** The digest of a file's first statements, or of all. Undefined if the file has fewer. */
export function digestOf({ statements }: SqlFile, count: number = statements.length): string | undefined {
  return count === 0 ? '' : statements[count - 1]?.digest;
}

/** How many statements have run at the first commit after so many. */
export function nextCommit({ statements }: SqlFile, count: number): number {
  for (let at = count; at < statements.length; at++) if (statements[at]?.commits) return at + 1;
  return statements.length;
}
