/**
 * Runs the command line's entry once for each list of arguments that it is sent. A command has ended when it leaves
 * nothing to wait for, as in a process of its own. Then both streams get a NUL, the exit code and another NUL.
 */
import { pathToFileURL } from 'node:url';

const [node, , main] = process.argv;
let commands = 0;

process.on('message', (args: string[]) => {
  process.argv = [node, main, ...args];
  process.channel.unref();
  process.once('beforeExit', () => {
    process.channel?.ref();
    process.stdout.removeAllListeners('error');
    for (const stream of [process.stdout, process.stderr]) stream.write(`\0${process.exitCode}\0`);
  });
  // Until the entry has run to its end, the process has the exit code that Node gives to an `await` that never ends.
  process.exitCode = 13;
  void import(`${pathToFileURL(main)}?${++commands}`).then(() => {
    if (process.exitCode === 13) process.exitCode = 0;
  });
});
