import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { findPaths } from '../support/paths.ts';
import { anchorsOf } from './anchors.ts';

const root = fileURLToPath(new URL('../../', import.meta.url));
const read = (path: string): string => readFileSync(join(root, path), 'utf8');
const pages = findPaths(
  [
    '*.md',
    'docs/**/*.md',
    '{cli,infra,infra/constructs,local,test,shared/*}/README.md',
    'examples/{,*/}README.md',
    'test/docs/guards.md',
    'test/{isolation,releases,simulation}/README.md',
  ],
  { cwd: root },
);

const designNotes = findPaths('{cli,infra/constructs,local,test,shared/*}/README.md', { cwd: root });

it.each(['CONTRIBUTING.md', 'ARCHITECTURE.md', ...designNotes])(
  'every file that %s names is there',
  (page) => {
    const named = [
      ...read(page).matchAll(/`((?:shared|functions|infra|local|cli|examples|scripts|test)\/[^`\s]*)`/g),
    ];
    const paths = named.map((match) => match[1] ?? '');
    expect(paths.length).toBeGreaterThan(0);
    expect(paths.filter((path) => findPaths(path.replace(/\/$/, ''), { cwd: root }).length === 0)).toEqual(
      [],
    );
  },
);

it('each name that the design notes place in a file is in that file', () => {
  const text = ['ARCHITECTURE.md', ...designNotes].map(read).join('\n');
  const places = [...text.matchAll(/`#?(\w+)` in `([\w-]+\/[\w/.-]+\.ts)`/g)];
  expect(places.length).toBeGreaterThan(0);
  const missing = places.filter(([, name = '', file = '']) => {
    const path = existsSync(join(root, file)) ? file : `shared/${file}`;
    return !read(path).split(/\W/).includes(name);
  });
  expect(missing.map(([place]) => place)).toEqual([]);
});

it('the map of the repository names every folder at its top, and those inside the main ones', () => {
  const map = /^## Where things are\n+```\n([\s\S]*?)^```/m.exec(read('ARCHITECTURE.md'))?.[1] ?? '';
  const tops = findPaths('*/', { cwd: root }).filter((name) =>
    /^(shared|functions|infra|local|cli|examples|scripts|test)$/.test(name.replace(/\/$/, '')),
  );
  const names = [...tops, ...findPaths('{shared,infra,infra/constructs,local,test}/*/', { cwd: root })].map(
    (path) => path.replace(/\/$/, '').split('/').at(-1) ?? '',
  );
  expect(names.filter((name) => !new RegExp(`\\b${name}\\b`).test(map))).toEqual([]);
});

it.each(pages)('the links of %s lead somewhere', (page) => {
  const links = [...read(page).matchAll(/\]\((?!https?:)([^)#\s]*)(?:#([^)]*))?\)/g)];
  const broken = links.filter(([, file, anchor]) => {
    const target = file ? join(dirname(page), file) : page;
    return !existsSync(join(root, target)) || (anchor !== undefined && !anchorsOf(target).includes(anchor));
  });
  expect(broken.map(([link]) => link)).toEqual([]);
});

it("only the manual's index sends a user to the tour of the code", () => {
  const manual = pages.filter((page) => page.startsWith('docs/'));
  expect(manual.filter((page) => read(page).includes('ARCHITECTURE.md'))).toEqual(['docs/index.md']);
});

it("the changelog's top heading names the package's version", () => {
  expect(/^## (.*)/m.exec(read('CHANGELOG.md'))?.[1]).toBe(JSON.parse(read('package.json')).version);
});

it('the changelog has a section for each recorded release', () => {
  const releases = findPaths('[0-9]*', { cwd: join(root, 'test/releases') });
  expect(releases).toContain('0.1.0');
  expect(releases.filter((version) => !read('CHANGELOG.md').includes(`\n## ${version}\n`))).toEqual([]);
});

it.each(['docs', 'docs/api'])('%s/index.md lists every page', (folder) => {
  const index = read(`${folder}/index.md`);
  // The reference has an index of its own.
  const all = findPaths('**/*.md', { cwd: join(root, folder), exclude: ['api'] });
  expect(all.filter((page) => !index.includes(`(${page})`))).toEqual(['index.md']);
});
