/** Runs a task when the earlier ones have ended. */
export type Limiter = <Result>(task: () => Promise<Result>) => Promise<Result>;

/** A concurrency limit of one. Like p-queue's, it starts a waiting task in the async context of the one before. */
export function limiter(): Limiter {
  const waiting: (() => void)[] = [];
  let busy = false;
  function next(): void {
    busy = waiting.length > 0;
    waiting.shift()?.();
  }
  return (task) =>
    new Promise((resolve, reject) => {
      waiting.push(() => void task().then(resolve, reject).finally(next));
      if (!busy) next();
    });
}

/** Returns a function whose calls resolve once there have been `size` of them. */
export function meeting(size: number): () => Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  let arrived = 0;
  return () => {
    if (++arrived === size) resolve();
    return promise;
  };
}
