import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

const read = (path: string) => readFileSync(path, 'utf8');

test("the index of the examples links to each one's README", () => {
  const folders = readdirSync('examples', { withFileTypes: true }).filter((each) => each.isDirectory());
  expect(folders.length).toBeGreaterThan(4);
  for (const { name } of folders) expect(read('examples/README.md')).toContain(`(${name}/README.md)`);
});
