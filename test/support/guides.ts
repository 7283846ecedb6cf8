import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { scratchFolder } from './scratch.ts';
import { linkTool } from './tools.ts';

/** The guides continue in the start guide's project, whose compiler refuses an import with `.ts`. This one needs it. */
export const withExtensions = (code: string) => code.replace(/(from '\.\.?\/[\w/-]+)'/g, "$1.ts'");

/** Points the imports of the package at its sources, in this checkout or in a release's. */
export function withSources(code: string, checkout = '.'): string {
  const { exports } = JSON.parse(readFileSync(resolve(checkout, 'package.json'), 'utf8'));
  const source = (_: string, entry: string) =>
    `from ${JSON.stringify(resolve(checkout, exports[`.${entry}`].module.replace(/dist\/(.*)\.js/, '$1.ts')))}`;
  return code.replace(/from 'relaybox(.*)'/g, source);
}

/** Writes a guide's code blocks to files that import the sources. Blocks without a name are numbered. */
export function extract(guide: string): string {
  const folder = scratchFolder();
  const page = readFileSync(`docs/guides/${guide}.md`, 'utf8');
  if (page.includes("from 'prisma/")) linkTool(folder, 'prisma7', 'prisma');
  const blocks = page.matchAll(/^```(?:ts|typescript)\n(?:\/\/ (\S+)\n)?(.*?)^```/gms);
  for (const [index, [, name = `${index + 1}.ts`, code = '']] of [...blocks].entries()) {
    mkdirSync(dirname(`${folder}/${name}`), { recursive: true });
    writeFileSync(`${folder}/${name}`, withSources(withExtensions(code)));
  }
  return folder;
}

/** The start guide's files, with the migrations that it and these further guides tell the reader to save. */
export function startProject(...guides: readonly string[]): string {
  const folder = extract('../start');
  mkdirSync(`${folder}/migrations`);
  for (const guide of ['../start', ...guides]) {
    const page = readFileSync(`docs/guides/${guide}.md`, 'utf8');
    const [, name, sql = ''] = /`(migrations\/\w+\.sql)`.*?^```sql\n(.*?)^```/ms.exec(page) ?? [];
    if (name === undefined) throw new Error(`${guide}.md names no migration file.`);
    writeFileSync(`${folder}/${name}`, sql);
  }
  return folder;
}
