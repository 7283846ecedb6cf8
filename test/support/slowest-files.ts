import type { Reporter, TestModule } from 'vitest/node';

const SHOWN = 10;

/** Ends a run with its slowest files, so that its time cannot grow unseen. `.ci/run` collects these lines. */
export const slowestFiles: Reporter = {
  onTestRunEnd(files: readonly TestModule[]) {
    if (files.length < 2) return;
    const timed = files.map((file) => {
      const { collectDuration, duration } = file.diagnostic();
      return { name: file.relativeModuleId, seconds: Math.round((collectDuration + duration) / 1000) };
    });
    const slowest = timed.sort((one, other) => other.seconds - one.seconds).slice(0, SHOWN);
    const lines = slowest.map(({ name, seconds }) => `${String(seconds).padStart(6)} s  ${name}`);
    console.log(['The slowest files, while others ran beside them:', ...lines].join('\n'));
  },
};
