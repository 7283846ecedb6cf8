import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, inject, test } from 'vitest';
import { type Resources, templates } from '../releases/stacks.ts';
import { templatesOf } from '../support/infra/deployment-order.ts';
import { LAYOUTS, type Layout, splitService } from '../support/infra/split-service.ts';

// The stacks have made-up ids, which the CDK's validation refuses.
process.env['CDK_VALIDATION'] = 'false';

/** Parts of the names of resources, properties, policies and layouts that this version changes on purpose. Empty it after a release. */
const CHANGED: readonly string[] = ['MaintainSilent'];

/** Of an asset, of a Lambda version, and of a migration's settings. */
const HASH = /[0-9a-f]{64}|[0-9a-f]{32}\b|\([0-9a-f]{8}\)/g;

const isChanged = (name: string): boolean => CHANGED.some((part) => name.includes(part));

function comparable(resources: Resources): Resources {
  const kept = JSON.stringify(resources, (name, value) => {
    if (name === 'Policies') return value.filter(({ PolicyName }) => !isChanged(PolicyName));
    return isChanged(name) ? undefined : value;
  });
  return JSON.parse(kept.replace(HASH, ''));
}

test('the stacks of the last release keep their templates, but for hashes', async () => {
  const [last] = inject('builds').slice(-1);
  const [before, today] = [await templates(last.folder), await templates('.')];
  for (const [stack, resources] of Object.entries(before))
    expect.soft(comparable(today[stack]), stack).toEqual(comparable(resources));
});

/** By stack, the resources and the outputs of a layout, with the sources and the CDK in `folder`. */
async function splitStacks(folder: string, layout: Layout): Promise<Record<string, object>> {
  const cdk = createRequire(resolve(folder, 'package.json'))('aws-cdk-lib');
  const constructs = await import(pathToFileURL(resolve(folder, 'infra/index.ts')).href);
  const stacks = Object.entries(templatesOf(splitService(cdk, constructs, layout)));
  return Object.fromEntries(
    stacks.map(([path, { Resources = {}, Outputs }]) => [
      path,
      { Resources: comparable(Resources), Outputs },
    ]),
  );
}

test.each<[string, Layout]>(Object.entries(LAYOUTS).filter(([name]) => !isChanged(name)))(
  'a split service keeps each resource in its stack, and each output: %s',
  async (_, layout) => {
    const [last] = inject('builds').slice(-1);
    expect(await splitStacks('.', layout)).toEqual(await splitStacks(last.folder, layout));
  },
);
