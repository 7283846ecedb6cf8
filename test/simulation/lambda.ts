import type { InvocationContext } from '../../shared/lambda/runtime/invocation.ts';
import { type Process, runIn } from './clock.ts';
import type { World } from './world.ts';

export type Entry = (event: unknown, context: InvocationContext) => Promise<unknown>;

/** A process that has loaded a function's code. */
export interface Instance {
  readonly process: Process;
  readonly entry: Entry;
}

export const COLD_START_MS = 800;

/** A function on Lambda: each invocation takes an idle instance, or starts one. */
export class LambdaFunction {
  readonly timeoutMs: number;
  readonly #world: World;
  readonly #role: string;
  readonly #start: () => Instance;
  readonly #idle: { readonly instance: Instance; readonly until: number }[] = [];
  #running = 0;

  constructor(world: World, role: string, timeoutSeconds: number, start: () => Instance) {
    this.#world = world;
    this.#role = role;
    this.timeoutMs = timeoutSeconds * 1000;
    this.#start = start;
  }

  /** Makes the next invocations cold starts. */
  recycle(): void {
    this.#idle.length = 0;
  }

  /** Resolves with the response, or with undefined if the invocation failed. */
  async invoke(event: unknown): Promise<unknown> {
    const world = this.#world;
    const { clock } = world;
    world.emit('invoked', this.#role, ++this.#running);
    const idle = this.#idle.pop();
    const warm = idle && idle.until > clock.now ? idle.instance : undefined;
    if (!warm) await clock.sleep(clock.between(100, COLD_START_MS));
    const instance = warm ?? this.#start();
    const { process, entry } = instance;
    const [began, end] = [clock.now, clock.now + this.timeoutMs];
    const { promise, resolve } = Promise.withResolvers<unknown>();
    // An instance that is frozen beyond its timeout still thaws, which is harsher than Lambda.
    const timeout = clock.outside(this.timeoutMs, () => {
      if (world.lostWakesEnd < began) world.violate('deadline', `${process.name} ran into its timeout`);
      resolve(undefined);
    });
    runIn(process, () => entry(event, { getRemainingTimeInMillis: () => end - clock.now }))
      .catch((error: unknown) => {
        if (process.killed) return;
        world.log(`fails: ${error}`, process);
        if (world.lostWakesEnd < began) world.violate('no error', `${process.name} failed: ${error}`);
        world.disturb(0, { losesWakes: true });
      })
      .then((response) => {
        timeout.run = undefined;
        const until = clock.now + world.settings.idleSeconds * 1000;
        if (!process.killed && clock.now <= end) this.#idle.push({ instance, until });
        resolve(process.killed ? undefined : response);
      });
    const response = await promise;
    this.#running--;
    return response;
  }
}
