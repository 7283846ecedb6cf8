import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pythonEnvironment } from '../support/python.ts';

/** Installs LocalStack once, and returns the Python that runs it. */
export function installLocalStack(): string {
  const requirements = join(import.meta.dirname, 'requirements.txt');
  return join(pythonEnvironment('relaybox-localstack', requirements, supportedPython()), 'python');
}

/** The machine's Python, or else one from conda-forge. LocalStack's pinned packages do not build on Python 3.15. */
function supportedPython(): string {
  const version = readFileSync(join(import.meta.dirname, '.python-version'), 'utf8').trim();
  const prefix = join(import.meta.dirname, '../../node_modules/.cache/relaybox-python');
  const own = join(prefix, 'bin/python3');
  const check = `import sys, ensurepip; assert sys.version.startswith('${version}.')`;
  const found = [`python${version}`, 'python3', own].find(
    (python) => spawnSync(python, ['-c', check]).status === 0,
  );
  if (found) return found;
  const options = ['--yes', '--quiet', '--override-channels', '--channel', 'conda-forge'];
  try {
    execFileSync('micromamba', ['create', ...options, '--prefix', prefix, `python=${version}`], {
      stdio: 'inherit',
    });
  } catch (cause) {
    throw new Error(`LocalStack needs Python ${version} with venv, or micromamba to install it.`, {
      cause,
    });
  }
  return own;
}
