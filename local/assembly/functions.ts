import { cpSync, existsSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { FunctionSpec } from '../processes/function-process.ts';
import type { Resource } from './resolver.ts';

/** The parts of `AWS::Lambda::Function` that matter locally. */
export interface FunctionProperties {
  readonly Runtime?: string;
  readonly Handler?: string;
  readonly Code: { readonly S3Key?: string; readonly ZipFile?: string };
  readonly Environment?: { readonly Variables?: Readonly<Record<string, string>> };
  readonly Timeout?: number;
  readonly MemorySize?: number;
  readonly Layers?: readonly string[];
}

/** Undefined unless the function runs on Node.js and its code is in the assembly. May write below `scratch`. */
export function functionSpec(
  resource: Resource<FunctionProperties>,
  scratch: string,
): FunctionSpec | undefined {
  const { Runtime = '', Handler = '', Environment, Timeout = 3, MemorySize = 128 } = resource.properties;
  const dot = Handler.lastIndexOf('.');
  const entry = Runtime.startsWith('nodejs') ? entryOf(resource, Handler.slice(0, dot), scratch) : undefined;
  if (entry === undefined) return undefined;
  // Both name secrets on AWS. Locally, every function logs in by the database's URL.
  const { RELAYBOX_DATABASE: database, RELAYBOX_LOGINS: _logins, ...env } = Environment?.Variables ?? {};
  // That would hide a forgotten `grantProduce` until the function runs on AWS.
  const ungranted =
    database || env['RELAYBOX_DATABASE_URL'] ? {} : { RELAYBOX_LOCAL_UNGRANTED: resource.name };
  return {
    name: resource.name,
    alias: resource.alias,
    entry,
    handler: Handler.slice(dot + 1),
    env: { ...env, ...ungranted, NODE_OPTIONS: `--enable-source-maps ${env['NODE_OPTIONS'] ?? ''}` },
    timeoutMs: Timeout * 1000,
    memoryMb: MemorySize,
    concurrency: 2,
    cold: true,
  };
}

function entryOf(
  { properties: { Code }, stack }: Resource<FunctionProperties>,
  module: string,
  scratch: string,
) {
  if (Code.ZipFile !== undefined) {
    const file = join(mkdtempSync(join(scratch, 'inline-')), 'index.cjs');
    writeFileSync(file, Code.ZipFile);
    return file;
  }
  const asset = stack.assets.get(Code.S3Key ?? '');
  if (asset === undefined) return undefined;
  const file = ['.js', '.mjs', '.cjs']
    .map((ending) => module + ending)
    .find((name) => existsSync(join(asset, name)));
  if (!file?.endsWith('.js')) return file && join(asset, file);
  // Inside cdk.out, the project's package.json would decide whether a .js file is an ES module.
  const copy = mkdtempSync(join(scratch, 'asset-'));
  cpSync(asset, copy, { recursive: true });
  anchorSourceMap(join(copy, `${file}.map`), join(asset, file));
  return join(copy, file);
}

/** Keeps a copied map's relative paths pointing at the sources. */
function anchorSourceMap(file: string, original: string): void {
  if (!existsSync(file)) return;
  const map = JSON.parse(readFileSync(file, 'utf8'));
  map.sourceRoot ||= new URL('.', pathToFileURL(original)).href;
  writeFileSync(file, JSON.stringify(map));
}
