import { join } from 'node:path';
import { artifactsIn, metadataOf } from './metadata.ts';

/** The CDK ends a warning with its id. */
const OURS = /\[ack: relaybox:/;

/** Relaybox's warnings in a cloud assembly. `cdk synth` itself prints none for the stacks in a stage. */
export function synthWarnings(folder: string): string[] {
  return Object.values(artifactsIn(folder)).flatMap((artifact) => {
    if (artifact.type === 'cdk:cloud-assembly')
      return synthWarnings(join(folder, artifact.properties.directoryName));
    return metadataOf(folder, artifact, 'aws:cdk:warning').flatMap(({ path, data }) => {
      // A text that contains a token has become an `Fn::Join`.
      const text = typeof data === 'string' ? data : JSON.stringify(data);
      return OURS.test(text) ? `[Warning at ${path}] ${text}` : [];
    });
  });
}
