import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import * as lambda from 'aws-cdk-lib/aws-lambda';
import type { Engine } from './engine.ts';

// The bundles are in dist, whether this file runs from source or from dist.
const FOLDER = import.meta.url.endsWith('.ts') ? '../../dist/bundles/' : '../../bundles/';

/** The bundles ship with the package, so deploying them needs no bundler. */
export function bundle(engine: Engine, name: 'relay' | 'ingest' | 'maintain' | 'migrate'): lambda.Code {
  const folder = fileURLToPath(new URL(`${FOLDER}${engine.name}/${name}`, import.meta.url));
  if (existsSync(`${folder}/index.mjs`)) return lambda.Code.fromAsset(folder);
  throw new Error(`The bundle ${folder} is missing. Run "npm run build:functions".`);
}
