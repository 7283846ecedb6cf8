/** Writes docs/api from the doc comments and from `--help`. With `--check`, it only fails if a page is out of date. */
import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { commandsPage } from './commands.ts';
import { entryPointPages } from './entry-points.ts';

const NOTE = '<!-- `npm run docs:api` writes this page. To change it, edit the source. -->';

process.chdir(import.meta.dirname);
const texts = [...(await entryPointPages()), ['commands.md', commandsPage()]];
const pages = new Map(texts.map(([name, text]) => [name, `${text.trim()}\n\n${NOTE}\n`]));

process.chdir('../../api');
// Only the index is written by hand.
const stored = new Map(
  globSync('*.md', { exclude: ['index.md'] }).map((name) => [name, readFileSync(name, 'utf8')]),
);

if (process.argv.includes('--check')) {
  const names = new Set([...pages.keys(), ...stored.keys()]);
  const outdated = [...names].filter((name) => pages.get(name) !== stored.get(name));
  if (outdated.length > 0) {
    console.error(`These pages of docs/api are out of date: ${outdated.join(', ')}`);
    console.error('Run "npm run docs:api", and commit the result.');
    process.exitCode = 1;
  }
} else {
  for (const name of stored.keys()) rmSync(name);
  for (const [name, text] of pages) writeFileSync(name, text);
}
