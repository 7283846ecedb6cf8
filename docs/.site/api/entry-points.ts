/** The reference's page for each entry point of the package. TypeDoc reads the sources, with the options in typedoc.json. */

import { globSync, mkdtempDisposableSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Application, Converter, OptionDefaults } from 'typedoc';
import { CompactTheme } from './theme.ts';

/** Returns each page's text by its file name. */
export async function entryPointPages(): Promise<Map<string, string>> {
  using out = mkdtempDisposableSync(join(tmpdir(), 'relaybox-api-'));
  const entries = entryPoints();
  const app = await Application.bootstrapWithPlugins({
    entryPoints: [...entries.map(({ source }) => `../../../${source}.ts`), 'other-types.ts'],
    out: out.path,
    blockTags: [...OptionDefaults.blockTags, '@signature'],
  });
  app.renderer.defineTheme('compact', CompactTheme);
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => {
    for (const module of project.children ?? []) {
      const entry = entries.find(({ source }) => source.replace(/\/index$/, '') === module.name);
      module.name = entry?.specifier ?? module.name;
    }
  });
  const project = await app.convert();
  if (project) await app.generateOutputs(project);
  if (app.logger.hasErrors()) throw new Error('TypeDoc has failed. Its errors are above.');
  const names = globSync('*.md', { cwd: out.path, exclude: ['README.md'] });
  return new Map(names.map((name) => [name, readFileSync(join(out.path, name), 'utf8')]));
}

/** A name that several entry points export is described on the page of the first. */
function entryPoints(): { specifier: string; source: string }[] {
  const exports: Record<string, { module?: string }> = JSON.parse(
    readFileSync('../../../package.json', 'utf8'),
  ).exports;
  return Object.entries(exports).flatMap(([path, { module: built }]) =>
    built
      ? [{ specifier: `relaybox${path.slice(1)}`, source: built.replace('./dist/', '').replace(/\.js$/, '') }]
      : [],
  );
}
