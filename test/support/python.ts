import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { existsSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Installs a requirements file into a virtual environment of this name, once. Returns the folder of its programs. */
export function pythonEnvironment(name: string, requirements: string, python = 'python3'): string {
  const venv = join(import.meta.dirname, '../../node_modules/.cache', name, 'venv');
  const [bin, stamp] = [join(venv, 'bin'), join(venv, 'requirements.txt')];
  const wanted = readFileSync(requirements, 'utf8');
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === wanted) return bin;
  rmSync(venv, { recursive: true, force: true });
  // Two suites may install at once. Each fills a folder of its own, and links it when it is complete.
  const own = `${venv}-${randomUUID()}`;
  const run = (file: string, ...args: readonly string[]) =>
    execFileSync(file, args, { stdio: ['ignore', 'inherit', 'inherit'], timeout: 900_000 });
  try {
    run(python, '-m', 'venv', own);
    run(join(own, 'bin/python'), '-m', 'pip', 'install', '--quiet', '--requirement', requirements);
  } catch (cause) {
    throw new Error(`${requirements} could not be installed. It needs python3 with venv and pip.`, { cause });
  }
  writeFileSync(join(own, 'requirements.txt'), wanted);
  symlinkSync(own, `${own}.link`);
  renameSync(`${own}.link`, venv);
  return bin;
}
