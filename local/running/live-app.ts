import { setTimeout as sleep } from 'node:timers/promises';
import { UsageError } from '../../shared/core/errors.ts';
import type { App } from '../app.ts';
import { differOnlyInCode, type Failures, loadsOtherCode, SavedCode } from '../assembly/saved-code.ts';
import { Cleanup } from '../cleanup.ts';
import type { FunctionSpec } from '../processes/function-process.ts';
import { shownName } from './names.ts';
import type { LocalSystem } from './system.ts';

export interface LiveAppOptions {
  /** Reads the app as the last synth has left it. */
  readonly read: () => App;
  /** Opens an app's databases, and returns the function that starts it. */
  readonly prepare: (app: App) => Promise<Start>;
  readonly scratch: string;
  readonly say: (line: string) => void;
}

export type Start = (cleanup: Cleanup, app: App) => Promise<LocalSystem>;

const RELOAD_FAILED =
  'The reload failed, so the previous version runs again, with the code that you have saved. Your data is kept, and so is each migration that has run. To try again, run `npx cdk synth -q`.';
/** An editor writes a file in several steps, and the watcher reports only the first that it sees within 50 ms. */
const SAVE_MS = 60;
/** A restart waits this long for the requests under way, which is API Gateway's limit. */
const REQUEST_MS = 30_000;

/** One function's saves. */
interface Saves {
  /** Those that no bundling has taken yet. */
  readonly files: Set<string>;
  /** Settles once the last one runs, or has failed. */
  last: Promise<unknown>;
}

/**
 * The app that runs now. Loads, saves and requests begin in the order in which they came. A load makes all that follow
 * wait. A save makes only the functions wait that contain its file.
 */
export class LiveApp {
  readonly #options: LiveAppOptions;
  readonly #code: SavedCode;
  readonly #saves = new Map<string, Saves>();
  readonly #requests = new Set<Promise<unknown>>();
  #running: { readonly system: LocalSystem; readonly start: Start } | undefined;
  #deployment = new Cleanup();
  #lastWork: Promise<unknown> = Promise.resolve();
  #stopped = false;

  constructor(options: LiveAppOptions) {
    this.#options = options;
    this.#code = new SavedCode(options.scratch);
  }

  /** Undefined before the start. */
  get system(): LocalSystem | undefined {
    return this.#running?.system;
  }

  /** The files that the running bundles were made from. */
  get sources(): string[] {
    return this.system ? this.#code.sourcesOf(this.system.app) : [];
  }

  /** Runs a request on the newest version. */
  async serve<Result>(request: (system: LocalSystem) => Promise<Result>): Promise<Result> {
    const { answer } = await this.#inTurn(async () => {
      if (!this.system) throw new UsageError('The app is not running.');
      const underWay = request(this.system);
      this.#requests.add(underWay);
      return { answer: underWay };
    });
    return await answer.finally(() => this.#requests.delete(answer));
  }

  /** Replaces the functions that contain the file. */
  async save(file: string): Promise<void> {
    const began = performance.now();
    const failures: Failures = new Map();
    this.#code.note(file);
    const bundlings = await this.#inTurn(async () =>
      (this.system?.app.functions ?? []).map(({ name }) => this.#queueSave(name, file, failures)),
    );
    const names = (await Promise.all(bundlings)).flatMap((spec) => (spec ? shownName(spec) : []));
    this.#report(failures);
    const ms = Math.round(performance.now() - began);
    if (names.length > 0) this.#options.say(`The saved code runs in ${names.join(', ')} (${ms} ms).`);
  }

  /** Starts what the last synth has made. With `ifChanged`, it restarts nothing unless more than code differs. */
  async load({ ifChanged }: { readonly ifChanged: boolean }): Promise<LocalSystem> {
    const next = this.#options.read();
    const restarts = !(ifChanged && this.system && differOnlyInCode(this.system.app, next));
    if (restarts && this.system) await this.#waitForDebugger(this.system);
    return await this.#inTurn(async () => {
      await Promise.allSettled([...this.#saves.values()].map(({ last }) => last));
      const failures: Failures = new Map();
      const app = await this.#code.afterSynth(next, this.system?.app, failures);
      this.#report(failures);
      if (restarts || !this.system) return await this.#restart(app);
      this.#replaceCode(app);
      for (const spec of app.functions.filter(loadsOtherCode)) this.system.host.replaceCode(spec);
      return this.system;
    });
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#deployment.run();
  }

  /** Resolves to the function if it has got new code. Only its earlier saves can tell whether it contains the file. */
  #queueSave(name: string, file: string, failures: Failures): Promise<FunctionSpec | undefined> {
    const saves = this.#saves.get(name) ?? { files: new Set(), last: Promise.resolve() };
    this.#saves.set(name, saves);
    saves.files.add(file);
    const bundling = saves.last.then(() => this.#bundle(name, saves.files, failures));
    saves.last = bundling.catch(() => undefined);
    this.system?.host.hold(name, saves.last);
    return bundling;
  }

  async #bundle(name: string, files: Set<string>, failures: Failures): Promise<FunctionSpec | undefined> {
    const spec = this.system?.app.functions.find((each) => each.name === name);
    if (files.size === 0 || !spec || !this.#code.dependsOn(spec, files)) {
      files.clear();
      return undefined;
    }
    for (let seen = 0; seen < files.size; await sleep(SAVE_MS)) seen = files.size;
    files.clear();
    const fresh = await this.#code.bundle(spec, failures);
    const app = this.system?.app;
    if (fresh && app)
      this.#replaceCode({ ...app, functions: app.functions.map((each) => (each === spec ? fresh : each)) });
    return fresh;
  }

  #replaceCode(app: App): void {
    if (!this.#running) return;
    const { system, start } = this.#running;
    const replaced = app.functions.filter(({ entry }, place) => entry !== system.app.functions[place]?.entry);
    for (const spec of replaced) system.host.replaceCode(spec);
    this.#running = { system: { ...system, app }, start };
  }

  /** An error that several functions share is shown once. */
  #report(failures: Failures): void {
    if (failures.size === 0) return;
    const errors = new Set([...failures.values()].flat());
    const names = [...failures.keys()].map(shownName).sort();
    this.#options.say([...errors, `The previous code keeps running in ${names.join(', ')}.`].join('\n'));
  }

  /** If a migration or a trigger fails, the previous version comes back, as after a rollback on AWS. */
  async #restart(app: App): Promise<LocalSystem> {
    const previous = this.#running;
    const start = await this.#options.prepare(app);
    await Promise.race([Promise.allSettled(this.#requests), sleep(REQUEST_MS, undefined, { ref: false })]);
    try {
      return await this.#deploy(start, app);
    } catch (cause) {
      if (!previous) throw cause;
      await this.#deploy(previous.start, { ...previous.system.app, migrations: [], atDeploy: [] });
      throw new UsageError(`${Object(cause).message}\n${RELOAD_FAILED}`, { cause });
    }
  }

  async #deploy(start: Start, app: App): Promise<LocalSystem> {
    await this.#deployment.run();
    if (this.#stopped) throw new UsageError('The app has stopped.');
    this.#deployment = new Cleanup();
    this.#running = { system: await start(this.#deployment, app), start };
    return this.#running.system;
  }

  /** A restart would end the attempt that stands at a breakpoint. */
  async #waitForDebugger({ app, host }: LocalSystem): Promise<void> {
    const spec = app.functions.find(({ inspectPort }) => inspectPort !== undefined);
    for (let polls = 1; spec && host.isBusy(spec.name); polls++) {
      if (polls === 20)
        this.#options.say(
          `The reload waits until ${shownName(spec)} has finished. Is it paused in your debugger?`,
        );
      await sleep(100);
    }
  }

  #inTurn<Result>(work: () => Promise<Result>): Promise<Result> {
    const done = this.#lastWork.then(work);
    this.#lastWork = done.catch(() => undefined);
    return done;
  }
}
