import { existsSync } from 'node:fs';
import { join } from 'node:path';

/** The way to `dist`: from the sources, from the ES modules and from the CommonJS build. */
const DIST = ['../../../dist', '../../..', '../../../..'];

/** The folder of a bundle that ships with the package. */
export function bundleFolder(name: string): string {
  const path = `bundles/${name}`;
  const folders = DIST.map((dist) => join(import.meta.dirname, dist, path));
  const folder = folders.find((each) => existsSync(join(each, 'index.mjs')));
  if (folder !== undefined) return folder;
  throw new Error(`The bundle dist/${path} is missing. Run "npm run build:functions".`);
}
