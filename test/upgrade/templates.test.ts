import { expect, inject, test } from 'vitest';
import { type Resources, templates } from '../releases/stacks.ts';

// The stacks have made-up ids, which the CDK's validation refuses.
process.env['CDK_VALIDATION'] = 'false';

/** Parts of the logical ids that this version changes on purpose. Empty it after a release. */
const CHANGED: readonly string[] = ['SharedTables', 'DroppedByFilter'];

/** Of an asset, of a Lambda version, and of a migration's settings. */
const HASH = /[0-9a-f]{64}|[0-9a-f]{32}\b|\([0-9a-f]{8}\)/g;

function comparable(resources: Resources): Resources {
  const kept = Object.entries(resources).filter(([id]) => !CHANGED.some((part) => id.includes(part)));
  return JSON.parse(JSON.stringify(Object.fromEntries(kept)).replace(HASH, ''));
}

test('the stacks of the last release keep their templates, but for hashes', async () => {
  const [last] = inject('builds').slice(-1);
  const [before, today] = [await templates(last.folder), await templates('.')];
  for (const [stack, resources] of Object.entries(before))
    expect.soft(comparable(today[stack]), stack).toEqual(comparable(resources));
});
