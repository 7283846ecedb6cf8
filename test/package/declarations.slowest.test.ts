/**
 * With `declaration: true`, the compiler must name each exported value's type by a path that the project can import.
 * Under pnpm, that rules out Relaybox's own dependencies. An entry point that any file imports can supply a name, so
 * files with different imports are compiled apart.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, inject, it } from 'vitest';
import { writeSnippets } from '../support/snippets.ts';
import { linkTool } from '../support/tools.ts';
import { exportedValues } from './exported-values.ts';
import { emptyProject, pinned, run } from './outside.ts';

const { folder, tarball, full } = inject('outside');
const COMPILERS = ['typescript', 'typescript6'];

const compilerOptions = {
  declaration: true,
  emitDeclarationOnly: true,
  rootDir: '.',
  outDir: 'out',
  strict: true,
  skipLibCheck: true,
  module: 'nodenext',
  target: 'es2025',
  types: ['node'],
  allowImportingTsExtensions: true,
  experimentalDecorators: true,
};

async function install(project: string, packages: readonly string[]): Promise<void> {
  const basics = [
    `file:${tarball}`,
    'typescript6@npm:typescript@6.0.3',
    ...pinned('typescript', '@types/node', 'zod'),
  ];
  const pnpm = join(full, 'node_modules/.bin/pnpm');
  await run(emptyProject(project), [pnpm, 'add', '--ignore-scripts', ...basics, ...packages], {
    npm_config_registry: (await run('.', ['npm', 'config', 'get', 'registry'])).trim(),
  });
}

/** Compiles each list of files as a program of its own, and returns the errors. */
async function errorsOf(project: string, compiler: string, programs: Iterable<string[]>): Promise<string> {
  let errors = '';
  for (const files of programs) {
    writeFileSync(join(project, 'tsconfig.json'), JSON.stringify({ compilerOptions, files }));
    errors += await run(project, ['node', `node_modules/${compiler}/bin/tsc`]).catch(String);
  }
  return errors;
}

describe("the manual's blocks", () => {
  const project = join(folder, 'declarations-manual');
  let programs: string[][];

  beforeAll(async () => {
    await install(project, [
      ...pinned('aws-cdk-lib', 'constructs', '@aws-sdk/client-eventbridge', '@aws-sdk/client-sns'),
      ...pinned('@aws-sdk/client-secrets-manager'),
      ...pinned(
        '@middy/core',
        '@types/aws-lambda',
        'hono',
        '@hono/aws-lambda',
        '@nestjs/common',
        'vitest',
        'pg',
        '@types/pg',
      ),
      ...pinned(
        '@mikro-orm/core',
        '@mikro-orm/postgresql',
        '@prisma/adapter-pg',
        'drizzle-orm',
        'knex',
        'kysely',
        'sequelize',
        'typeorm',
      ),
      ...pinned(
        '@opentelemetry/api',
        '@opentelemetry/context-async-hooks',
        '@opentelemetry/core',
        '@opentelemetry/sdk-trace',
      ),
    ]);
    linkTool(project, 'prisma7', 'prisma');
    const blocks = Map.groupBy(writeSnippets(project), ([, code]) => groupOf(code));
    programs = [...blocks].map(([group, files]) => [
      ...files.map(([path]) => path),
      ...(group === 'others' ? ['ambient.d.ts'] : []),
    ]);
  });

  /** A block that imports another block gets that one's entry points too. */
  function groupOf(code: string): string {
    if (!/^export \w/m.test(code) || code.includes('relaybox/cdk')) return 'others';
    return [...new Set(code.match(/(?<=from '|import\(')(relaybox[^']*|\.)/g))].sort().join();
  }

  it.each(COMPILERS)('compile with declarations under pnpm (%s)', async (compiler) => {
    expect(programs.length).toBeGreaterThan(3);
    expect(await errorsOf(project, compiler, programs)).toBe('');
  });
});

describe('a project that imports one entry point, and none of its dependencies,', () => {
  const project = join(folder, 'declarations-bare');
  beforeAll(() => install(project, pinned('mssql', '@types/mssql')));

  it.each(COMPILERS)('can export what the functions return (%s)', async (compiler) => {
    const programs = Object.entries(exportedValues).map(([entry, code]) => {
      const files = ['mts', 'cts'].map((extension) => `${entry.replaceAll('/', '-')}.${extension}`);
      for (const file of files)
        writeFileSync(
          join(project, file),
          `import * as box from '${entry}';\nimport { z } from 'zod';\n${code}`,
        );
      return files;
    });
    expect(await errorsOf(project, compiler, programs)).toBe('');
  });

  it.each(COMPILERS)("can pass a larger catalogue's tools to a module's code (%s)", async (compiler) => {
    const code = readFileSync('test/fixtures/larger-catalogue.ts', 'utf8')
      .replace('../../shared/index.ts', 'relaybox')
      .replace('../../shared/engines/postgres/index.ts', 'relaybox/postgres')
      .replace(/\.\.\/\.\.\/shared\/lambda\/(\w+)\/index\.ts/g, 'relaybox/$1/lambda');
    writeFileSync(join(project, 'larger-catalogue.mts'), code);
    expect(await errorsOf(project, compiler, [['larger-catalogue.mts']])).toBe('');
  });
});
