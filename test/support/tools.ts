import { execFileSync } from 'node:child_process';
import { mkdirSync, symlinkSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';

/** Installs the packages of a folder, unless they are there. */
export function installTools(folder = 'test/.tools'): void {
  execFileSync(process.execPath, ['test/.tools/install.ts', folder]);
}

/** The folder of a package in `test/.tools`, which is installed if needed. So no test of the first tier may use one. */
export function toolPath(name: string): string {
  installTools();
  return resolve('test/.tools/node_modules', name);
}

/** Lets the files in `folder` import a package of `test/.tools`. */
export function linkTool(folder: string, name: string, importedAs = name): void {
  const link = join(folder, 'node_modules', importedAs);
  mkdirSync(dirname(link), { recursive: true });
  symlinkSync(toolPath(name), link, 'junction');
}
