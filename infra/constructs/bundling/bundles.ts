import * as lambda from 'aws-cdk-lib/aws-lambda';
import type { Engine } from '../database/engine.ts';
import { bundleFolder } from './bundle-folder.ts';

/** The bundles ship with the package, so deploying them needs no bundler. */
export function bundle(engine: Engine, name: 'relay' | 'ingest' | 'maintain' | 'migrate'): lambda.Code {
  return lambda.Code.fromAsset(bundleFolder(`${engine.name}/${name}`));
}
