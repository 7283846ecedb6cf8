import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Fields } from './aws.ts';
import type { Finished, Programs } from './programs.ts';
import { must } from './steps.ts';

const root = fileURLToPath(new URL('../..', import.meta.url));
const cdkCli = join(root, 'node_modules/aws-cdk/bin/cdk');
const project = JSON.parse(readFileSync(join(root, 'cdk.json'), 'utf8')) as { app: string; context: object };

/** The other settings in `cdk.json` may name the caller's own database, network or queues, so they are left out. */
const inherited = Object.entries(project.context).filter(
  ([name]) => !name.startsWith('relaybox:') || name === 'relaybox:instanceType',
);

/** Deploys the trial with the CDK's command line. */
export class Deployment {
  readonly #programs: Programs;
  readonly #settings: Fields;
  readonly #outputs = new Map<string, string>();

  /** The settings are those of the ready-made app, without the prefix `relaybox:`. */
  constructor(programs: Programs, settings: Fields) {
    this.#programs = programs;
    this.#settings = { trial: 'true', ...settings };
  }

  async bootstrap(environment: string): Promise<Finished> {
    return await this.#cdk('bootstrap', environment);
  }

  /** Deploys the ready-made app, or the app that this command runs. */
  async deploy(changes: Fields = {}, app = project.app): Promise<Finished> {
    const assembly = join(this.#programs.folder, 'cdk.out');
    const outputsFile = join(this.#programs.folder, 'outputs.json');
    await this.#synthesise(app, { ...this.#settings, ...changes }, assembly);
    const flags = ['--require-approval', 'never', '--progress', 'events', '--outputs-file', outputsFile];
    const run = await this.#cdk('deploy', '--all', '--app', assembly, ...flags);
    if (run.code !== 0) return run;
    const stacks = JSON.parse(readFileSync(outputsFile, 'utf8')) as Record<string, Fields>;
    for (const [key, value] of Object.values(stacks).flatMap(Object.entries)) this.#outputs.set(key, value);
    return run;
  }

  /** Finds a stack output by name. The CDK may have added a construct path to it. */
  output(name: string): string {
    const found = this.#outputs.get(name) ?? [...this.#outputs].find(([key]) => key.includes(name))?.[1];
    must(found !== undefined, `The app has no output ${name}.`);
    return found;
  }

  /** Runs the app directly, because the CDK would add the caller's own settings to these. */
  async #synthesise(app: string, settings: Fields, assembly: string): Promise<void> {
    const context = Object.fromEntries([
      ...inherited,
      ['aws:cdk:enable-path-metadata', true],
      ...Object.entries(settings).map(([name, value]) => [`relaybox:${name}`, value]),
    ]);
    rmSync(assembly, { recursive: true, force: true });
    const env = { CDK_OUTDIR: assembly, CDK_CONTEXT_JSON: JSON.stringify(context) };
    const { code, output } = await this.#programs.run('sh', ['-c', app], env, root);
    must(code === 0, output);
  }

  async #cdk(...args: readonly string[]): Promise<Finished> {
    return await this.#programs.run(process.execPath, [cdkCli, ...args, '--no-notices', '--no-color']);
  }
}
