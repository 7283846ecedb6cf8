import { existsSync, readFileSync, symlinkSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';

/** Both paths start at the package's folder. `target` is the link, and `source` is the library. */
interface Link {
  readonly source: string;
  readonly target: string;
}

/**
 * Creates the links through which the embedded server finds its libraries. An npm package cannot contain links, so the
 * server's package lists them for its install script. npm 12, pnpm and Yarn skip that script.
 *
 * Returns the reason if a link cannot be made. The server may start without it, on the system's libraries.
 */
export function linkLibraries(packageFolder: string): string | undefined {
  const list = join(packageFolder, 'native', 'pg-symlinks.json');
  if (!existsSync(list)) return undefined;
  try {
    for (const link of JSON.parse(readFileSync(list, 'utf8')) as Link[]) createLink(packageFolder, link);
    return undefined;
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

function createLink(packageFolder: string, { source, target }: Link): void {
  const path = join(packageFolder, target);
  try {
    symlinkSync(relative(dirname(target), source), path);
  } catch (error) {
    // The script, an earlier start or a parallel one may have made it.
    if (!existsSync(path)) throw error;
  }
}
