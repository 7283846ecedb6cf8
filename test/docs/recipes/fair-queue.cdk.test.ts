import { readFileSync, writeFileSync } from 'node:fs';
import { aws_sqs as sqs } from 'aws-cdk-lib';
import { expect, test } from 'vitest';
import { extract } from '../../support/guides.ts';
import { failuresOf, service } from '../../support/infra/services.ts';

test('a standard queue takes keys for fairness only with the accepted finding', async () => {
  const file = `${extract('../recipes/busy-tenants')}/fair-queue.ts`;
  const code = readFileSync(file, 'utf8').replace('\n\n', '\nexport function props(queue) {\n');
  writeFileSync(file, `${code}return fairQueue;\n}`);
  const { props } = await import(file);
  const failures = (more: object) =>
    failuresOf('order', (app) =>
      service(app, 'Shop', (stack) => ({ ...props(new sqs.Queue(stack, 'Reports')), ...more })),
    );
  expect(failures({})).toEqual([]);
  expect(failures({ acceptedFindings: [] })).toEqual([expect.stringContaining('destination reports')]);
});
