import { resolve } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { createDatabase } from '../support/database.ts';
import { acceptedInCli, unaccepted } from './accepted.ts';
import { cliSurface } from './cli-surface.ts';
import { recorded, releases } from './releases.ts';

let today: string[] = [];

beforeAll(async () => {
  const db = await createDatabase();
  const files = { main: resolve('cli/main.ts'), program: resolve('cli/program.ts') };
  today = await cliSurface(files, db.url).finally(() => db.drop());
});

test.each(releases)('the commands, flags, exit codes and --json fields of $version are all there', (release) => {
  const missing = recorded(release, 'cli.txt')
    .split('\n')
    .filter((fact) => fact !== '' && !today.includes(fact));
  expect(unaccepted(missing, acceptedInCli[release.version])).toEqual([]);
});
