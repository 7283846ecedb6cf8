import { globSync } from 'node:fs';

/** A path as it is written on every system. In a pattern, a link or code, a backslash of Windows would be an escape. */
export const slashed = (path: string): string => path.replaceAll('\\', '/');

/** The paths that match, with forward slashes. */
export function findPaths(
  patterns: string | readonly string[],
  options: { cwd?: string; exclude?: readonly string[] } = {},
): string[] {
  return globSync(patterns, options).map(slashed);
}
