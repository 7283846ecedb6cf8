/** A message's fields as one JSON object: an event's `metadata` or `_relaybox`, or the plain format's Binary attribute. */
import { Rejected } from '../../core/errors.ts';
import { asObject, type JsonObject, memberText, withExactText } from './json.ts';
import type { Candidate } from './read-message.ts';

/** The value of the member `relaybox`. Many programs send `{ metadata, data }`, so the shape alone does not identify ours. */
const MARK = '1';

type Fields = Readonly<Record<string, string | undefined>>;

/** For `JSON.stringify`, which leaves out what has no value. */
export function metadataOf(facts: object, headers: Fields): JsonObject {
  const hasHeaders = Object.values(headers).some((value) => value !== undefined);
  return { relaybox: MARK, ...facts, headers: hasHeaders ? headers : undefined };
}

export function isMarked(metadata: unknown): metadata is JsonObject {
  return asObject(metadata)?.['relaybox'] !== undefined;
}

/**
 * Reads metadata that is known to be ours.
 * @param place how reasons name the metadata
 * @param text the metadata as it was sent
 */
export function fromMetadata(
  place: string,
  metadata: JsonObject,
  text: () => string,
): Omit<Candidate, 'payload'> {
  // 0.1.0 wrote no mark.
  const { relaybox: mark = MARK, headers = {} } = metadata;
  if (mark !== MARK)
    throw new Rejected(`its ${place}.relaybox is not "${MARK}", the only format this release can read`);
  const given = asObject(headers);
  if (!given) throw new Rejected(`its ${place}.headers is not an object`);
  const { id, type, source, correlationId, partitionKey, tenant, traceparent, hops } = metadata;
  const exact = withExactText(given, () => memberText(text(), 'headers'));
  return { id, type, source, correlationId, partitionKey, tenant, traceparent, hops, headers: exact };
}
