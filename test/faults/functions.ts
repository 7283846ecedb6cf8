import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { expect } from 'vitest';
import type { FunctionSpec } from '../../local/processes/function-process.ts';
import { FunctionHost } from '../../local/processes/host.ts';
import type { LocalQueue } from '../../local/stand-ins/sqs.ts';
import { QueueTrigger, type QueueTriggerOptions } from '../../local/triggers/queue.ts';
import type { RelayWorld } from '../support/engine/relay-world.ts';
import type { Fate } from './children/points.ts';

/** Functions that run as child processes. They die or freeze at the points that their messages name. */
export interface Functions {
  readonly host: FunctionHost;
  /** Adds a function from `children/`. Its name defaults to the file's. */
  add(name: string, more?: Partial<Omit<FunctionSpec, 'name'>>): Promise<void>;
  /** Feeds a function from a queue, as Lambda does. */
  poll(name: string, queue: LocalQueue, more?: Partial<QueueTriggerOptions>): void;
  /** Invokes a function in concurrent loops, ignoring failures. */
  sweep(name: string, atOnce?: number): void;
  /** The points reached so far, such as `written-7`, with the pid that reached each. */
  met(): ReadonlyMap<string, number>;
  /** Ends every process, stopped ones too. */
  stop(): Promise<void>;
}

export function functionsOf({ db, gate }: Pick<RelayWorld, 'db' | 'gate'>): Functions {
  const host = new FunctionHost();
  const points = mkdtempSync(join(tmpdir(), 'relaybox-points-'));
  const ending = new AbortController();
  const sweeps: Promise<void>[] = [];
  const triggers: QueueTrigger[] = [];
  const met = () =>
    new Map(readdirSync(points).map((name) => [name, Number(readFileSync(join(points, name), 'utf8'))]));
  return {
    host,
    met,
    async add(name, more = {}) {
      const env = {
        RELAYBOX_DATABASE_URL: db.url,
        RELAYBOX_SOURCE: 'test',
        RELAYBOX_INBOX_SOURCE: 'test',
        AWS_ENDPOINT_URL_SQS: gate.url,
        POINTS: points,
        ...more.env,
      };
      const entry = fileURLToPath(new URL(`children/${more.entry ?? name}.ts`, import.meta.url));
      await host.add({ name, timeoutMs: 10_000, ...more, entry, env });
    },
    poll(functionName, queue, more = {}) {
      triggers.push(new QueueTrigger({ host, functionName, queue, endpoint: gate.url, ...more }));
    },
    sweep(name, atOnce = 1) {
      const loop = async (): Promise<void> => {
        while (!ending.signal.aborted) {
          await host.invoke(name, {}).catch(() => undefined);
          await sleep(50);
        }
      };
      sweeps.push(...Array.from({ length: atOnce }, loop));
    },
    async stop() {
      ending.abort();
      // A frozen process ignores signals until it is resumed.
      for (const pid of met().values()) resume(pid);
      await host.stop();
      await Promise.all([...sweeps, ...triggers.map((trigger) => trigger.stop())]);
      rmSync(points, { recursive: true, force: true });
    },
  };
}

/**
 * Asserts that every message reached its point. One after COMMIT may be missed, if a neighbour killed the process
 * first.
 */
export function expectPointsMet(functions: Functions, fates: readonly Fate[]): void {
  const named = fates.flatMap(({ n, at }) => (at ? [`${at}-${n}`] : []));
  const met = [...functions.met().keys()];
  expect(named).toEqual(expect.arrayContaining(met));
  expect(met).toEqual(
    expect.arrayContaining(named.filter((point) => !/^(committed|unanswered)/.test(point))),
  );
}

/** Resumes a frozen process. */
export function resume(pid: number | undefined): void {
  try {
    if (pid !== undefined) process.kill(pid, 'SIGCONT');
  } catch {
    // It is gone.
  }
}
