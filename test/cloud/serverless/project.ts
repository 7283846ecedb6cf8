import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';

const root = join(import.meta.dirname, '../../..');

/** A copy of examples/serverless, with this checkout as its `relaybox`. Returns the `PATH` that its scripts need. */
export function copyExample(folder: string, context: object): string {
  cpSync(join(root, 'examples/serverless'), folder, { recursive: true });
  mkdirSync(join(folder, 'node_modules'));
  symlinkSync(root, join(folder, 'node_modules/relaybox'));
  for (const name of ['aws-cdk-lib', 'constructs', '@types'])
    symlinkSync(join(root, 'node_modules', name), join(folder, 'node_modules', name));
  const settings = JSON.parse(readFileSync(join(folder, 'cdk.json'), 'utf8'));
  writeFileSync(join(folder, 'cdk.json'), JSON.stringify({ ...settings, context, notices: false }));
  const bins = [installOsls(), root].map((each) => join(each, 'node_modules/.bin'));
  return [dirname(process.execPath), ...bins, process.env['PATH']].join(delimiter);
}

/** Installs the locked version once, without its packages' scripts. */
function installOsls(): string {
  const pinned = join(import.meta.dirname, 'osls');
  const folder = join(root, 'node_modules/.cache/relaybox-osls');
  const stamp = join(folder, 'installed');
  const wanted = readFileSync(join(pinned, 'package-lock.json'), 'utf8');
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === wanted) return folder;
  cpSync(pinned, folder, { recursive: true });
  const flags = ['--ignore-scripts', '--no-audit', '--no-fund', '--prefer-offline'];
  execFileSync('npm', ['ci', '--prefix', folder, ...flags], { cwd: folder, timeout: 900_000 });
  writeFileSync(stamp, wanted);
  return folder;
}
