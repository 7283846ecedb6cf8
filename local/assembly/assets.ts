/** Finds the files that a deployment would upload, such as a function's code or a nested stack's template. */
import { join, resolve } from 'node:path';
import { readJsonFile } from '../../shared/core/text-file.ts';
import { type Artifact, metadataOf } from './metadata.ts';

interface AssetManifest {
  readonly files?: Readonly<Record<string, FileAsset>>;
}

interface FileAsset {
  readonly source: { readonly path: string };
  readonly destinations: Readonly<Record<string, { readonly objectKey: string }>>;
}

/** `LegacyStackSynthesizer` writes no manifest of assets. It lists them in the stack's metadata. */
interface LegacyAsset {
  /** Its hash, which serves as its S3 key here. */
  readonly id: string;
  readonly path: string;
  /** The template's parameter that gets the S3 key. A container image has none. */
  readonly s3KeyParameter?: string;
}

/** The paths of the assets of all stacks in one folder, by S3 key. */
export function assetsIn(folder: string, artifacts: Record<string, Artifact>): Map<string, string> {
  const paths = new Map<string, string>();
  for (const artifact of Object.values(artifacts)) {
    for (const { source, destinations } of fileAssetsOf(folder, artifact)) {
      for (const { objectKey } of Object.values(destinations))
        paths.set(objectKey, resolve(folder, source.path));
    }
    for (const { id, path } of legacyAssetsOf(folder, artifact)) paths.set(id, resolve(folder, path));
  }
  return paths;
}

/** The parameters through which `cdk deploy` gives a legacy stack its assets' keys, each as `<prefix>||<name>`. */
export function assetParametersOf(folder: string, stack: Artifact): Record<string, { Default: string }> {
  const parameters: Record<string, { Default: string }> = {};
  for (const { id, s3KeyParameter } of legacyAssetsOf(folder, stack)) {
    if (s3KeyParameter !== undefined) parameters[s3KeyParameter] = { Default: `||${id}` };
  }
  return parameters;
}

function fileAssetsOf(folder: string, { type, properties }: Artifact): FileAsset[] {
  if (type !== 'cdk:asset-manifest') return [];
  const { files = {} } = readJsonFile<AssetManifest>(join(folder, properties.file));
  return Object.values(files);
}

function legacyAssetsOf(folder: string, artifact: Artifact): LegacyAsset[] {
  return metadataOf(folder, artifact, 'aws:cdk:asset').map(({ data }) => data as LegacyAsset);
}
