import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { readJsonFile } from '../../shared/core/outside-text.ts';

/** By the path of the construct. */
type Metadata = Readonly<Record<string, readonly { readonly type: string; readonly data?: unknown }[]>>;

interface Artifact {
  readonly type: string;
  readonly properties: { readonly directoryName: string };
  readonly metadata?: Metadata;
  /** Newer versions of the CDK keep the metadata here. */
  readonly additionalMetadataFile?: string;
}

/** The CDK ends a warning with its id. */
const OURS = /\[ack: relaybox:/;

/** Relaybox's warnings in a cloud assembly. `cdk synth` itself prints none for the stacks in a stage. */
export function synthWarnings(folder: string): string[] {
  const { artifacts = {} } = readJsonFile<{ artifacts?: Record<string, Artifact> }>(
    join(folder, 'manifest.json'),
  );
  return Object.values(artifacts).flatMap(({ type, properties, metadata = {}, additionalMetadataFile }) => {
    if (type === 'cdk:cloud-assembly') return synthWarnings(join(folder, properties.directoryName));
    const file = additionalMetadataFile && join(folder, additionalMetadataFile);
    const more = file && existsSync(file) ? readJsonFile<Metadata>(file) : {};
    return [metadata, more].flatMap(warningsIn);
  });
}

function warningsIn(metadata: Metadata): string[] {
  return Object.entries(metadata).flatMap(([path, entries]) =>
    entries
      .filter(({ type }) => type === 'aws:cdk:warning')
      // A text that contains a token has become an `Fn::Join`.
      .map(({ data }) => (typeof data === 'string' ? data : JSON.stringify(data)))
      .filter((text) => OURS.test(text))
      .map((text) => `[Warning at ${path}] ${text}`),
  );
}
