import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { editForEmulator } from '../support/emulator-steps.ts';
import { startProject, withExtensions, withSources } from '../support/guides.ts';

/**
 * The start guide's project, edited for the emulator and for this database. It has what `cdk init` and the install would
 * add, on this checkout's sources. `test/start` runs those commands.
 */
export function emulatedProject(databaseUrl: string): string {
  const project = startProject();
  const { context } = JSON.parse(readFileSync('cdk.json', 'utf8'));
  const flags = Object.entries(context).filter(([name]) => name.startsWith('@aws-cdk'));
  writeFiles(project, {
    'package.json': '{ "type": "module" }',
    'cdk.json': JSON.stringify({ app: 'node app.ts', context: Object.fromEntries(flags) }),
    'app.ts': `import { App } from 'aws-cdk-lib';
      import { ShopStack } from './lib/shop-stack.ts';
      new ShopStack(new App(), 'ShopStack');`,
    'node_modules/.bin/relaybox': `#!/bin/sh\nexec node "${resolve('cli/main.ts')}" "$@"`,
  });
  const { hostname, port, username, password, pathname } = new URL(databaseUrl);
  editForEmulator(project, (code) =>
    withSources(withExtensions(code))
      .replace("hostname: 'postgres', port: 5432", `hostname: '${hostname}', port: ${port}`)
      .replace("databaseName: 'postgres'", `databaseName: '${pathname.slice(1)}'`)
      .replace('{"username":"postgres","password":"postgres"}', JSON.stringify({ username, password })),
  );
  return project;
}

export function writeFiles(project: string, files: Readonly<Record<string, string>>): void {
  for (const [name, text] of Object.entries(files)) {
    const path = join(project, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text, { mode: 0o755 });
  }
}
