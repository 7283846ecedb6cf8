/** The plain format on EventBridge: the detail is the payload's own object, with one more member. */
import { Rejected } from '../../core/errors.ts';
import { asObject, type JsonObject, memberText, parseObject, withMember, withoutMember } from './json.ts';
import { fromMetadata, isMarked } from './metadata.ts';
import type { Candidate } from './read-message.ts';

const MEMBER = '_relaybox';

/** Leaves the payload's text as it is, because duplicates are compared by it. */
export function toPlainDetail(payload: string, metadata: JsonObject): string {
  if (!parseObject(payload))
    throw new Rejected('the payload is not a JSON object, but the plain format on EventBridge needs one');
  return withMember(payload, MEMBER, JSON.stringify(metadata));
}

export function isPlainDetail(json: JsonObject): boolean {
  return isMarked(json[MEMBER]);
}

/** Reads a plain detail, alone or in its event. Returns undefined for anything else. */
export function fromPlainDetail(json: JsonObject, text: string): Candidate | undefined {
  // The payload itself may look like an event, so a bare detail comes first.
  if (isMarked(json[MEMBER])) return read(json[MEMBER], text.trim());
  const { source, 'detail-type': type } = json;
  const metadata = asObject(json['detail'])?.[MEMBER];
  if (!isMarked(metadata) || typeof type !== 'string' || typeof source !== 'string') return undefined;
  // A consumer may copy a detail into an event of its own, which must not pass for a duplicate of the original.
  if (metadata['type'] !== type || metadata['source'] !== source) return undefined;
  return read(metadata, memberText(text, 'detail') ?? '');
}

function read(metadata: JsonObject, detail: string): Candidate {
  const fields = fromMetadata(MEMBER, metadata, () => memberText(detail, MEMBER) ?? '');
  return { ...fields, payload: withoutMember(detail, MEMBER), ours: true };
}
