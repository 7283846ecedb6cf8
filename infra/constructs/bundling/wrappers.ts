/** Puts code of ours around a bundle's `handler`. `relaybox local` uses this too, so it imports nothing of the CDK. */
import { cpSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Wrapper } from '../../../shared/core/local-note.ts';
import { bundleFolder } from './bundle-folder.ts';

/** The application's own bundle, in a wrapped asset. Its source map keeps the name `index.mjs.map`. */
export const WRAPPED_FILE = 'entry.mjs';

/** By the name of its bundle in `scripts/build-functions.ts`, the function that wraps a handler. */
const EXPORTS: Readonly<Record<Wrapper, string>> = {
  'deploy-error': 'withDeployError',
  'kept-records': 'withKeptRecords',
};

/** The wrapper takes the place of `index.mjs`, so the function's `Handler` stays, for a stack or a layer that replaces it. */
export function wrapBundle(folder: string, wrapper: Wrapper): void {
  renameSync(join(folder, 'index.mjs'), join(folder, WRAPPED_FILE));
  cpSync(join(bundleFolder(wrapper), 'index.mjs'), join(folder, `${wrapper}.mjs`));
  writeFileSync(join(folder, 'index.mjs'), indexOf(wrapper));
}

/** The application's bundle runs first, because its banner may start a tracer. */
function indexOf(wrapper: Wrapper): string {
  return `import * as own from './${WRAPPED_FILE}';
import { ${EXPORTS[wrapper]} as wrap } from './${wrapper}.mjs';
export * from './${WRAPPED_FILE}';
export default own.default;
const ownHandler = own.handler ?? own.default?.handler;
// A handler with a third parameter answers through a callback.
export const handler = typeof ownHandler === 'function' && ownHandler.length < 3 ? wrap(ownHandler) : ownHandler;
`;
}
