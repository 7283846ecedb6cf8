import { existsSync, mkdirSync, symlinkSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';

/** The folder of a package in `test/.tools`, which `npm ci` does not install. */
export function toolPath(name: string): string {
  const path = resolve('test/.tools/node_modules', name);
  if (!existsSync(path)) throw new Error(`${name} is not installed. Run: npm run tools`);
  return path;
}

/** Lets the files in `folder` import a package of `test/.tools`. */
export function linkTool(folder: string, name: string, importedAs = name): void {
  const link = join(folder, 'node_modules', importedAs);
  mkdirSync(dirname(link), { recursive: true });
  symlinkSync(toolPath(name), link, 'junction');
}
