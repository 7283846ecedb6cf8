/**
 * The plain format on SQS and SNS. Of the ten attributes that SQS takes, two hold the id and the type, one the trace, one
 * Relaybox's other fields, and five the headers. The last stays free for a tracer: SNS discards a raw delivery that has
 * more than ten.
 */
import { MessageRefused, Rejected } from '../../core/errors.ts';
import { fieldName } from '../../core/field-name.ts';
import { storable } from '../../core/text.ts';
import { warnOnce } from '../../core/warn.ts';
import type { Headers } from '../message.ts';
import { type Attributes, acceptsName, acceptsValue, type Broker, passesFilters } from './attributes.ts';
import { parseObject } from './json.ts';
import { fromMetadata, metadataOf } from './metadata.ts';
import { type Facts, names } from './names.ts';
import type { Candidate } from './read-message.ts';

/** The attribute with Relaybox's other fields, as JSON. It is Binary, because SNS's filters ignore that type. */
export const METADATA_ATTRIBUTE = 'relaybox-metadata';

const MAX_HEADERS = 5;

/** The fields that are String attributes too in this format, where an attribute can hold them. */
const VISIBLE = ['id', 'type', 'traceparent'] as const;

/**
 * The attributes of a message, given as `factsOf` splits it.
 * @throws {MessageRefused} if the headers cannot be attributes
 */
export function toPlainAttributes(facts: Facts, headers: Headers, broker: Broker): Attributes {
  // A message inherits these two, so they must never be the reason to refuse it.
  const { tracestate, baggage, ...own } = headers;
  checkHeaders(own, broker);
  if (broker === 'SNS') warnOfFilteredOut(own);
  const attributes: Record<string, string> = { ...own };
  const hidden: Record<string, string | undefined> = { ...facts };
  for (const fact of VISIBLE) {
    const value = facts[fact];
    if (value === undefined || !acceptsValue(broker, value)) continue;
    if (broker === 'SNS' && !passesFilters(value)) continue;
    attributes[names[fact]] = value;
    hidden[fact] = undefined;
  }
  const metadata = { ...metadataOf(hidden, { tracestate, baggage }), attributes: Object.keys(own) };
  return { attributes, binaryAttributes: { [METADATA_ATTRIBUTE]: Buffer.from(JSON.stringify(metadata)) } };
}

/** Reads a message that has the metadata attribute, in base64. An attribute that it does not list is another program's. */
export function fromPlainAttributes(attributes: Headers, body: string): Candidate {
  const text = Buffer.from(attributes[METADATA_ATTRIBUTE] ?? '', 'base64').toString();
  const metadata = parseObject(text);
  const listed = metadata?.['attributes'];
  if (!metadata || !Array.isArray(listed))
    throw new Rejected(`its ${METADATA_ATTRIBUTE} attribute is not a JSON object with a list of attributes`);
  const hidden = fromMetadata(METADATA_ATTRIBUTE, metadata, () => text);
  const visible = VISIBLE.map((fact) => [fact, attributes[names[fact]] ?? hidden[fact]]);
  const ownNames = new Set(listed);
  const own = Object.entries(attributes).filter(([name]) => ownNames.has(name));
  const headers = { ...Object.fromEntries(own), ...hidden.headers };
  return { ...hidden, ...Object.fromEntries(visible), payload: body, headers };
}

function checkHeaders(headers: Headers, broker: Broker): void {
  const entries = Object.entries(headers);
  if (entries.length > MAX_HEADERS) {
    const limit = `at most ${MAX_HEADERS} in the plain format, besides traceparent, tracestate and baggage`;
    throw new MessageRefused('headers', limit, `${entries.length} (move the others into the payload)`);
  }
  for (const [name, value] of entries) {
    const field = `headers.${storable(name, 100)}`;
    // The AWS SDK drops an attribute named __proto__ when it receives a message.
    if (!acceptsName(name) || name === '__proto__') {
      const rule =
        'up to 256 of A–Z a–z 0–9 _ - with single dots between them, and no "AWS." or "Amazon." in front';
      throw new MessageRefused(
        field,
        `named as an ${broker} attribute in the plain format (${rule})`,
        'another name',
      );
    }
    if (!acceptsValue(broker, value)) {
      const refused = broker === 'SNS' ? 'a control character or an emoji' : 'a control character';
      const actual =
        value === '' ? 'an empty string' : `text with a character that it refuses, such as ${refused}`;
      throw new MessageRefused(
        field,
        `text that ${broker} accepts as an attribute in the plain format`,
        actual,
      );
    }
  }
}

/** Such a header is not refused, because it reaches every subscription that has no filter on attributes. */
function warnOfFilteredOut(headers: Headers): void {
  const problem =
    'has a quote, a backslash, a tab or a line break, so an SNS subscription that filters on attributes does not get the message. Encode the value, or move it into the payload.';
  for (const [name, value] of Object.entries(headers)) {
    if (!passesFilters(value)) warnOnce(`The header ${fieldName(name)} ${problem}`, { topic: problem });
  }
}
