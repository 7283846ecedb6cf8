import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';

test('on a Node without node:sqlite, the error names the oldest Node that works', () => {
  const program = "await (await import('./local/stand-ins/sqs.ts')).startSqs(); process.exit();";
  const { stderr } = spawnSync(process.execPath, ['--no-experimental-sqlite', '-e', program], {
    encoding: 'utf8',
  });
  expect(stderr).toContain('UsageError: The local queues need Node.js 22.13 or later');
});
