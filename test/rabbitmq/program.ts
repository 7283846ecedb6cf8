import { spawn } from 'node:child_process';
import { once } from 'node:events';

export type Program = ReturnType<typeof startProgram>;

/** Starts a process with only these variables, and collects its output. */
export function startProgram(file: string, args: readonly string[], env: NodeJS.ProcessEnv) {
  const child = spawn(file, args, { env });
  const exited = once(child, 'exit');
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (data) => {
      output += data;
    });
  }
  const kill = () => child.kill('SIGKILL');
  process.once('exit', kill);
  child.once('exit', () => process.off('exit', kill));
  return {
    child,
    output: () => output,
    /** Resolves to the exit code. */
    async end(signal: NodeJS.Signals): Promise<number | null> {
      child.kill(signal);
      return (await exited)[0];
    },
  };
}
