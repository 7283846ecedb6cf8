import { execFile } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import manifest from '../../package.json' with { type: 'json' };

/** The repository's own versions, and pins for the tools that only this suite uses. */
const versions = {
  ...manifest.dependencies,
  ...manifest.devDependencies,
  '@arethetypeswrong/cli': '0.18.6',
  '@swc/core': '1.16.32',
  '@swc/jest': '0.2.39',
  '@types/jest': '30.0.1',
  '@yarnpkg/cli-dist': '4.19.0',
  'ts-jest': '29.4.16',
  tsx: '4.23.18',
  jest: '30.5.2',
  npm: '12.2.3',
  pnpm: '12.32.0',
  publint: '0.3.25',
  webpack: '5.114.6',
  yarn: '1.22.22',
};

export const pinned = (...names: (keyof typeof versions)[]) =>
  names.map((name) => `${name}@${versions[name]}`);

export const npmInstall = ['npm', 'install', '--no-audit', '--no-fund', '--prefer-offline'];

/** Node as Lambda starts it: `require` cannot load an ES module. */
export const lambdaNode = [process.execPath, '--no-experimental-require-module'];

const folders = (process.env['PATH'] ?? '')
  .split(delimiter)
  .filter((folder) => !folder.includes('node_modules'));

/** An environment in which a project cannot find this repository's tools or settings. */
export const outsideEnv = {
  ...Object.fromEntries(
    Object.entries(process.env).filter(
      ([name]) => !/^npm_(?!config_registry)|^RELAYBOX_|^NODE_(OPTIONS|PATH)$|^INIT_CWD$/.test(name),
    ),
  ),
  PATH: [dirname(process.execPath), ...folders].join(delimiter),
  AWS_EC2_METADATA_DISABLED: 'true',
  CDK_DISABLE_CLI_TELEMETRY: 'true',
  CDK_NOTICES: 'false',
};

export function emptyProject(folder: string): string {
  mkdirSync(folder);
  writeFileSync(join(folder, 'package.json'), '{ "private": true, "type": "module" }');
  return folder;
}

/** Runs a command and returns its standard output. An error includes both streams. */
export async function run(cwd: string, [file = '', ...args]: readonly string[], env = {}): Promise<string> {
  try {
    return (await promisify(execFile)(file, args, { cwd, env: { ...outsideEnv, ...env }, maxBuffer: 1e9 }))
      .stdout;
  } catch (error) {
    const { message, stdout } = error as Error & { stdout?: string };
    throw new Error(`${message}\n${stdout}`);
  }
}
