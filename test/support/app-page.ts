/** Does to a copy of the repository what the ready-made app's page tells its reader to do. */
import {
  appendFileSync,
  cpSync,
  globSync,
  mkdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, resolve } from 'node:path';

/** The text under a heading of the second level. */
export function section(heading: string, page = 'infra/README.md'): string {
  const found = readFileSync(page, 'utf8')
    .split(/^## /m)
    .find((each) => each.startsWith(`${heading}\n`));
  if (found === undefined) throw new Error(`${page} has no section "${heading}".`);
  return found;
}

export function blocksIn(text: string, ...languages: readonly string[]): string[] {
  return [...text.matchAll(/^ *```(\w+)\n(.*?)^ *```/gms)]
    .filter(([, language = '']) => languages.includes(language))
    .map(([, , code = '']) => code);
}

/** Each command of the text's shell blocks. One goes on over indented lines, and to a function's closing bracket. */
export function commandsIn(text: string): string[] {
  return blocksIn(text, 'sh', 'bash').flatMap((block) => block.trim().split(/\n+(?![\s)}])/));
}

/** The section that adds functions, with the start guide's files as it tells the reader to save and change them. */
export function ownFunctions(): string {
  const text = section('Add your own functions');
  const guide = readFileSync('docs/start.md', 'utf8');
  const [, from = '', to = ''] = /replace `(.+?)` with `(.+?)`/.exec(text) ?? [];
  const files = [...text.matchAll(/^\| `(\S+)` \| `(\S+)` \|$/gm)].map(([, name = '', saved = '']) => {
    if (!guide.includes(name)) throw new Error(`The start guide has no file ${name}.`);
    if (name.endsWith('.sql')) return `\`\`\`sql\n-- ${saved}\n${blocksIn(guide, 'sql')[0]}\`\`\`\n`;
    const code = blocksIn(guide, 'ts').find((block) => block.startsWith(`// ${name}\n`)) ?? '';
    return `\`\`\`ts\n${code.replace(name, saved).replace(from, to)}\`\`\`\n`;
  });
  return files.join('') + text;
}

/** Fills the folder with what a clone has after its install, but for the tests and the docs. */
export function copyClone(folder: string): string {
  const folders = ['cli', 'dist', 'examples/orders', 'functions', 'infra', 'local', 'scripts', 'shared'];
  for (const path of [...folders, ...globSync('*.json')])
    cpSync(path, join(folder, path), { recursive: true });
  symlinkSync(resolve('node_modules'), join(folder, 'node_modules'), 'junction');
  return folder;
}

/** Pastes the text's settings into cdk.json, and adds each other block to the file that its first line names. */
export function saveBlocks(clone: string, text: string): void {
  const config = join(clone, 'cdk.json');
  for (const settings of blocksIn(text, 'json'))
    writeFileSync(config, readFileSync(config, 'utf8').replace('"context": {', `$&\n${settings}`));
  for (const code of blocksIn(text, 'ts', 'sql')) {
    const file = join(clone, code.split(/\s/)[1] ?? '');
    mkdirSync(dirname(file), { recursive: true });
    appendFileSync(file, code);
  }
}
