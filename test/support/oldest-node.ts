import { join } from 'node:path';
import manifest from '../../package.json' with { type: 'json' };
import { installFromConda } from './conda.ts';

/** The program of the oldest major version of Node that the package supports. Its folder also has that version's npm. */
export function oldestNode(): string {
  return join(installFromConda('nodejs', manifest.engines.node.replace('>=', '')), 'bin/node');
}
