/** The synth gives each `Stage` a folder inside its output. `--app` can name such a folder. */
import { existsSync, realpathSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { parseObject } from '../../shared/message/envelope/json.ts';
import { textOf } from './bundle-sources.ts';
import { artifactsIn } from './metadata.ts';

/** The output folder of the whole app. A synth writes there, even if only one stage runs. */
export function wholeAssembly(folder: string): string {
  const parent = parentAssembly(folder);
  return parent === undefined ? folder : wholeAssembly(parent);
}

/** The CDK leaves the folder of a removed stage behind, so saves would seem to have no effect. */
export function removedStageWarning(folder: string): string[] {
  if (isCurrent(folder)) return [];
  return [
    `WARNING: The last synth did not make ${folder}, so its stacks are out of date. Pass the folder of a current stage as --app, or a --synth command that makes this one.`,
  ];
}

function isCurrent(folder: string): boolean {
  const parent = parentAssembly(folder);
  if (parent === undefined) return true;
  const name = basename(realpathSync(folder));
  const isListed = Object.values(artifactsIn(parent)).some(
    ({ properties }) => properties?.directoryName === name,
  );
  return isListed && isCurrent(parent);
}

/** Undefined unless the folder is a stage's. */
function parentAssembly(folder: string): string | undefined {
  if (!existsSync(folder)) return undefined;
  const real = realpathSync(folder);
  if (!basename(real).startsWith('assembly-')) return undefined;
  // A web app has a manifest.json too, which a synth into its folder would overwrite.
  const manifest = parseObject(textOf(join(dirname(real), 'manifest.json')));
  if (manifest?.['artifacts'] === undefined) return undefined;
  return relative('.', dirname(real)) || '.';
}
