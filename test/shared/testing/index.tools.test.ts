import { expect, test } from 'vitest';
import { startNode } from '../../support/cli.ts';

test('the test kit loads without pg, which a team on SQL Server does not need', async () => {
  const script = `import { registerHooks } from 'node:module';
    registerHooks({ resolve: (name, context, next) => next(name === 'pg' ? 'no-such-driver' : name, context) });
    await import(${JSON.stringify(import.meta.resolve('../../../shared/testing/index.ts'))});`;
  const { code, stderr } = await startNode(['--input-type=module', '-e', script], {}).ended;
  expect(code, stderr).toBe(0);
});
