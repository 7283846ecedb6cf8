import { execFileSync } from 'node:child_process';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const VERSION = '4.2.5';

/** Installs RabbitMQ and Erlang from conda-forge, once. Returns their folder. */
export function installRabbitMq(): string {
  const prefix = join(import.meta.dirname, '../../node_modules/.cache/rabbitmq', VERSION);
  const stamp = join(prefix, 'complete');
  if (existsSync(stamp)) return prefix;
  rmSync(prefix, { recursive: true, force: true });
  const options = ['--yes', '--quiet', '--override-channels', '--channel', 'conda-forge', '--prefix', prefix];
  try {
    execFileSync('micromamba', ['create', ...options, `rabbitmq-server=${VERSION}`], {
      stdio: ['ignore', 'inherit', 'inherit'],
      timeout: 600_000,
    });
  } catch (cause) {
    throw new Error('RabbitMQ could not be installed. It needs micromamba on the PATH, and conda-forge.', {
      cause,
    });
  }
  writeFileSync(stamp, '');
  return prefix;
}
