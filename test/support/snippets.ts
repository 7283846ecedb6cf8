/** The manual's TypeScript blocks, as the files of a project. */
import { spawnSync } from 'node:child_process';
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { withExtensions } from './guides.ts';
import { linkTool } from './tools.ts';

/** What the reader's own stack has, in every page about the CDK. */
const ambient = `
declare const stack: import('aws-cdk-lib').Stack;
declare const cluster: import('aws-cdk-lib/aws-rds').DatabaseCluster;
declare const alarmTopic: import('aws-cdk-lib/aws-sns').Topic;
declare const placeOrderFunction: import('aws-cdk-lib/aws-lambda').Function;
declare const relaybox: import('relaybox/cdk').Relaybox;`;

/** The pages of the manual in this folder, relative to it. The reference's examples are fragments, which don't compile. */
export const pagesIn = (root: string): string[] =>
  globSync(['README.md', 'docs/**/*.md'], { cwd: root, exclude: ['docs/api'] });

/** A first line `// name.ts` names a block, so that others on its page can import it. */
function snippetsOf(root: string, page: string): [string, string][] {
  const blocks = readFileSync(join(root, page), 'utf8').matchAll(
    /(?:^<!--((?:(?!-->).)*)-->\s*)?^```ts\n(.*?)^```/gms,
  );
  return [...blocks].map(([, assumed = '', code = ''], index) => [
    join(page, /^\/\/ ([\w./-]+\.m?ts)\b/.exec(code)?.[1] ?? `block-${index + 1}.ts`),
    `${withExtensions(code).replace(/\((\s*)this(?=[,)]|\.node)/g, '($1stack')}\n${assumed}\nexport {};`,
  ]);
}

/** Writes a folder for each page, and `ambient.d.ts`. Returns each block's code by its path. */
export function writeSnippets(folder: string, root = '.'): Map<string, string> {
  const snippets = new Map(pagesIn(root).flatMap((page) => snippetsOf(root, page)));
  const files = {
    ...Object.fromEntries(snippets),
    // The guide to testing continues in the start guide's project.
    'docs/guides/test-your-handlers.md/functions/place-order.ts':
      "export * from '../../../start.md/functions/place-order.ts';",
    'docs/guides/test-your-handlers.md/functions/write-invoice.ts':
      "export * from '../../../start.md/functions/write-invoice.ts';",
    'ambient.d.ts': ambient,
  };
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
  return snippets;
}

/** Makes the folder a project in which `relaybox` means our sources. */
export function writeTsconfig(folder: string): void {
  const exports: Record<string, { module?: string }> = JSON.parse(
    readFileSync('package.json', 'utf8'),
  ).exports;
  const paths = Object.entries(exports).map(([name, { module: built = '' }]) => [
    `relaybox${name.slice(1)}`,
    [resolve(built.replace('dist/', '').replace(/js$/, 'ts'))],
  ]);
  const compilerOptions = {
    paths: Object.fromEntries(paths),
    noPropertyAccessFromIndexSignature: false,
    exactOptionalPropertyTypes: false,
    experimentalDecorators: true,
  };
  const config = { extends: resolve('tsconfig.json'), compilerOptions, include: ['**/*'] };
  writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify(config));
}

/** Compiles the blocks of the manual in `root` against today's sources. */
export function compileSnippets(root: string): { blocks: number; errors: string } {
  mkdirSync('.local', { recursive: true });
  const folder = mkdtempSync('.local/snippets-');
  try {
    linkTool(folder, 'prisma7', 'prisma');
    const { size: blocks } = writeSnippets(folder, root);
    writeTsconfig(folder);
    const tsc = resolve('node_modules/typescript/bin/tsc');
    const { stdout, status } = spawnSync(process.execPath, [tsc], { cwd: folder, encoding: 'utf8' });
    return { blocks, errors: status === 0 ? '' : stdout || `tsc ended with ${status}` };
  } finally {
    rmSync(folder, { recursive: true });
  }
}
