import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { describe, expect, it } from 'vitest';

const module = new URL('../../../../shared/lambda/runtime/shutdown.ts', import.meta.url).href;

/** Runs a script, and sends SIGTERM when it prints `now`. Returns its output and how it ended. */
async function terminated(script: string): Promise<{ lines: string[]; signal: string | null }> {
  const code = `import { untilShutdown } from ${JSON.stringify(module)}; ${script}`;
  const child = spawn(process.execPath, ['--input-type=module', '--eval', code], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const lines: string[] = [];
  createInterface({ input: child.stdout }).on('line', (line) => {
    lines.push(line);
    if (line === 'now') child.kill('SIGTERM');
  });
  const [, signal] = (await once(child, 'close')) as [number | null, string | null];
  return { lines, signal };
}

describe('SIGTERM', () => {
  it('lets a running invocation give back what it has not begun, and then ends the process', async () => {
    const { lines, signal } = await terminated(`
      setInterval(() => undefined, 1000);
      await untilShutdown(undefined, async (signal) => {
        console.log('now');
        await new Promise((resolve) => signal.addEventListener('abort', resolve));
        console.log('released');
      });
      console.log('answered');`);
    expect(lines).toEqual(['now', 'released', 'answered']);
    expect(signal).toBe('SIGTERM');
  });

  it('ends an idle process at once, as if nothing of ours were there', async () => {
    const { lines, signal } = await terminated(`
      await untilShutdown(undefined, async () => undefined);
      console.log('now');
      setInterval(() => undefined, 1000);`);
    expect(lines).toEqual(['now']);
    expect(signal).toBe('SIGTERM');
  });

  it("leaves the application's own listeners in control", async () => {
    const { lines, signal } = await terminated(`
      process.on('SIGTERM', () => console.log('mine'));
      await untilShutdown(undefined, async (signal) => {
        console.log('now');
        const timer = setInterval(() => undefined, 1000);
        await new Promise((resolve) => signal.addEventListener('abort', resolve));
        clearInterval(timer);
      });`);
    expect(lines).toEqual(['now', 'mine']);
    expect(signal).toBeNull();
  });
});
