/** Builds the site into `dist` from the pages in docs/. A broken link fails it. */
import { cpSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path/posix';
import { build } from 'vitepress';
import { base } from './base.ts';

process.chdir(import.meta.dirname);
rmSync('pages', { recursive: true, force: true });
copyPages();
writeHomePage();
await build('.');
checkAnchors();

/** VitePress checks that a linked page exists, but not that the section does. */
function checkAnchors(): void {
  const pages = new Map(
    globSync('**/*.html', { cwd: 'dist' }).map((page) => [
      new URL(page, `file://${base}`).pathname,
      readFileSync(join('dist', page), 'utf8'),
    ]),
  );
  const broken = [...pages].flatMap(([page, html]) =>
    [...html.matchAll(/<a href="([^":]*#[^"]+)"/g)]
      .map(([, link]) => new URL(link, `file://${page}`))
      .filter(({ pathname, hash }) => !pages.get(pathname)?.includes(` id="${hash.slice(1)}"`))
      .map(({ pathname, hash }) => `${page} → ${pathname}${hash}`),
  );
  if (broken.length > 0)
    throw new Error(`These links point to missing sections:\n${[...new Set(broken)].join('\n')}`);
}

function copyPages(): void {
  cpSync('../images', 'pages/images', { recursive: true });
  for (const page of globSync('**/*.md', { cwd: '..' }))
    writePage(page.replaceAll('\\', '/'), readFileSync(join('..', page), 'utf8'));
  // The ready-made app's page stands beside its code.
  writePage('app.md', readFileSync('../../infra/README.md', 'utf8').replaceAll('(../docs/', '('));
}

function writePage(page: string, source: string): void {
  // The site has no source files, so a link to one becomes its path.
  const text = source
    .replaceAll('\r\n', '\n')
    .replaceAll('../infra/README.md', 'app.md')
    .replace(/\[([^\]]+)\]\((\.\.\/[^)]+)\)/g, (link, label, target) => {
      const path = join('docs', dirname(page), target);
      return path.startsWith('docs') ? link : label.includes(path) ? label : `${label} (\`${path}\`)`;
    });
  mkdirSync(join('pages', dirname(page)), { recursive: true });
  writeFileSync(join('pages', page), text);
}

/** A hero replaces the title of docs/index.md, and the closing note on building the site is left out. */
function writeHomePage(): void {
  const index = readFileSync('pages/index.md', 'utf8');
  const body = index.slice(index.indexOf('!['), index.lastIndexOf('\n\n')).replaceAll('.md):', '.md)');
  writeFileSync('pages/index.md', `---\n${readFileSync('home.yml', 'utf8')}---\n\n${body}`);
  cpSync('../../cli/console/page/icon.svg', 'pages/public/icon.svg');
  cpSync('../alarms.json', 'pages/public/alarms.json');
}
