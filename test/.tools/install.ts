/**
 * Installs the packages of this folder, or of the one given as an argument, unless they match its lock file already.
 * Commands that run side by side may all call this: each installs into a folder of its own and then renames it, so none
 * sees a half-finished install.
 */
import { execSync } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { join, relative, resolve } from 'node:path';

/** A copy of the lock file that the packages were installed from. */
const STAMP = 'node_modules/.installed-lock.json';

const folder = process.argv[2] ?? import.meta.dirname;
const here = (path: string): string => resolve(folder, path);

function isInstalled(): boolean {
  return existsSync(here(STAMP)) && readFileSync(here(STAMP)).equals(readFileSync(here('package-lock.json')));
}

function install(): void {
  console.error(`Installing the test tools into ${relative('.', folder)} …`);
  rmSync(here('node_modules'), { recursive: true, force: true });
  mkdirSync(here('.local'), { recursive: true });
  const staging = mkdtempSync(here('.local/install-'));
  try {
    for (const file of ['package.json', 'package-lock.json']) copyFileSync(here(file), join(staging, file));
    // Prisma's scripts download engines that no test uses. The log level overrides that of `npm run --silent`.
    execSync('npm ci --include=dev --ignore-scripts --prefer-offline --no-audit --no-fund --loglevel=error', {
      cwd: staging,
      stdio: ['ignore', process.stderr, process.stderr],
    });
    copyFileSync(join(staging, 'package-lock.json'), join(staging, STAMP));
    renameSync(join(staging, 'node_modules'), here('node_modules'));
  } catch (error) {
    // The rename fails if another command has finished first.
    if (!isInstalled()) throw error;
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
}

if (!isInstalled()) install();
