import { decodeText } from '../../core/decode-text.ts';
import { digestOfList } from '../../core/digest.ts';
import { Rejected } from '../../core/errors.ts';
import { type JsonObject, memberText, withExactText } from './json.ts';
import { asText, type Candidate } from './read-message.ts';

/** Reads a structured CloudEvent, version 1.x or 0.3 (github.com/cloudevents/spec). Returns undefined for anything else. */
export function fromCloudEvent(event: JsonObject, text: string): Candidate | undefined {
  const { specversion, source } = event;
  if (specversion === undefined) return undefined;
  if (typeof specversion !== 'string' || !/^(?:1(?:\.|$)|0\.3$)/.test(specversion)) {
    throw new Rejected('it is a CloudEvent whose specversion is neither "1.x" nor "0.3"');
  }
  const {
    id,
    type,
    partitionkey: partitionKey,
    correlationid: correlationId,
    data: _data,
    data_base64: _base64,
    datacontentencoding: _encoding,
    ...extensions
  } = event;
  const payload = payloadOf(event, text);
  const headers = withExactText(extensions, () => text);
  // The specification makes an id unique only within its source.
  const externalId = digestOfList(asText('source', source), asText('id', id)).toString('hex');
  return { id, externalId, type, source, partitionKey, correlationId, payload, headers };
}

/** In a CloudEvent, null means the same as absent. */
function payloadOf(event: JsonObject, text: string): string {
  const { data = null, data_base64: base64 = null, datacontentencoding: encoding = null } = event;
  if (base64 !== null) return decode('data_base64', base64);
  if (encoding !== null && data !== null && event['specversion'] === '0.3') {
    if (asText('datacontentencoding', encoding).toLowerCase() === 'base64') return decode('data', data);
    throw new Rejected('its datacontentencoding is not base64');
  }
  if (typeof data === 'string' && !isJsonType(event['datacontenttype'])) return data;
  return memberText(text, 'data') ?? 'null';
}

function isJsonType(contentType: unknown): boolean {
  return typeof contentType !== 'string' || /^[^;]*[/+]json\s*(;|$)/i.test(contentType);
}

function decode(field: string, base64: unknown): string {
  // `Buffer.from` skips what it cannot decode, so it would turn garbage into an empty payload.
  const digits = typeof base64 === 'string' ? base64.replace(/\s/g, '').replace(/==?$/, '') : undefined;
  if (digits === undefined || /[^\w+/-]/.test(digits) || digits.length % 4 === 1) {
    throw new Rejected(`its ${field} is not valid base64`);
  }
  try {
    return decodeText(field, Buffer.from(digits, 'base64'));
  } catch {
    throw new Rejected(
      'its data is binary, has a NUL, or is in a code page such as Windows-1252. A payload must be text in UTF-8, or in UTF-16 with a byte-order mark. Use a mapping to convert it',
    );
  }
}
