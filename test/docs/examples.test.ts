import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { withExtensions } from '../support/guides.ts';

const read = (path: string) => readFileSync(path, 'utf8');

test("the index of the examples links to each one's README", () => {
  const folders = readdirSync('examples', { withFileTypes: true }).filter((each) => each.isDirectory());
  expect(folders.length).toBeGreaterThan(4);
  for (const { name } of folders) expect(read('examples/README.md')).toContain(`(${name}/README.md)`);
});

test("the guide to background jobs shows the example's own code", () => {
  const blocks = [
    ...read('docs/guides/run-background-jobs.md').matchAll(/^```ts\n(?:\/\/ (\S+)\n)?(.*?)^```/gms),
  ];
  expect(blocks.length).toBeGreaterThan(4);
  for (const [, file, code = ''] of blocks) {
    if (file?.startsWith('functions/')) expect(withExtensions(code)).toBe(read(`examples/jobs/${file}`));
    if (file === undefined)
      expect(read('examples/jobs/stack.ts').replace(/^ {4}/gm, '')).toContain(
        code.replace(/^import .*\n/gm, ''),
      );
  }
});
