/** What the benchmark asks of a worker's process. Without events, the worker finds the backlog in its table. */
export interface Backlog {
  readonly count: number;
  readonly events?: readonly unknown[] | undefined;
  /** The schedules make their runs, and no worker handles them. */
  readonly makeOnly?: boolean;
}

export interface Times {
  readonly ms: number;
  /** Of all threads. */
  readonly cpuMs: number;
}

/** What the process says of each backlog, in this order. */
export type Progress = 'started' | Times | 'done';

const tell = (progress: Progress) => process.send?.(progress);

/** Each drain must call this once. An error ends the process. */
export async function timed(work: () => Promise<unknown>): Promise<void> {
  tell('started');
  const [started, cpu] = [performance.now(), process.cpuUsage()];
  await work();
  const { user, system } = process.cpuUsage(cpu);
  tell({ ms: performance.now() - started, cpuMs: (user + system) / 1000 });
}

export function serve(drain: (backlog: Backlog) => Promise<void>): void {
  process.on('message', (backlog: Backlog) => drain(backlog).then(() => tell('done')));
  process.on('disconnect', () => process.exit());
}
