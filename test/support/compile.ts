import { execFile } from 'node:child_process';
import { resolve } from 'node:path';

const flags =
  '--ignoreConfig --noEmit --strict --skipLibCheck --module nodenext --target es2025 --types node --allowImportingTsExtensions --pretty false';

/** Type-checks a file as a user's strict project would. Returns the compiler's errors, or ''. */
export function compile(file: string): Promise<string> {
  return new Promise((done) => {
    execFile(resolve('node_modules/.bin/tsc'), [...flags.split(' '), file], (error, output) =>
      done(output || (error?.message ?? '')),
    );
  });
}
