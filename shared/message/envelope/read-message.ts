import { Rejected } from '../../core/errors.ts';
import { characters, unstorable } from '../../core/text.ts';
import { columns } from '../limits.ts';
import type { Headers } from '../message.ts';
import { serialisePayload } from '../serialise.ts';
import { brokenTenantRule } from '../tenant.ts';
import type { JsonObject } from './json.ts';
import { type Facts, names, reservedPrefix, UNREADABLE_TYPE } from './names.ts';

/** How an earlier release identified a message. */
export interface FormerIdentity {
  readonly release: '0.1.0' | '0.2.0';
  readonly id: string;
  /** The sender's name, as that release read it from the record. */
  readonly sender: string | undefined;
}

/** A message taken out of its envelope. */
export interface ReadMessage {
  /** The sender's id for the message. */
  readonly id: string;
  /** What duplicates are detected by, if `id` alone is not unique, as with CloudEvents. */
  readonly externalId?: string;
  readonly formerly?: readonly FormerIdentity[];
  readonly messageType: string;
  /** The payload exactly as the sender wrote it, JSON or not. */
  readonly payload: string;
  /** Includes `relaybox-source` and `relaybox-hops`, which handlers do not see. */
  readonly headers: Headers;
  readonly correlationId: string | null;
  readonly partitionKey: string | null;
  /** Absent if the message has none. */
  readonly tenant?: string;
}

/** What an envelope holds, unchecked: a stranger may have written any of it. */
export interface Candidate extends Readonly<Partial<Record<keyof Facts, unknown>>> {
  readonly externalId?: string | undefined;
  readonly formerly?: readonly FormerIdentity[];
  readonly payload: string;
  readonly headers?: JsonObject | undefined;
  /** Set for Relaybox's own EventBridge envelope. It is complete, so the transport adds nothing to it. */
  readonly ours?: true;
}

/**
 * Checks a candidate. Ids are never trimmed or case-folded.
 * @throws {Rejected} with a reason that quotes nothing from the record
 */
export function toMessage(candidate: Candidate): ReadMessage {
  const { externalId } = candidate;
  // No release stored an id that its column cannot hold, and looking one up would fail.
  const formerly = candidate.formerly?.filter(({ id }) => !unstorable(id));
  const id = required('id', candidate.id, externalId ? Number.POSITIVE_INFINITY : columns.externalMessageId);
  const messageType = required('message type', candidate.type, columns.messageType);
  if (messageType === UNREADABLE_TYPE) {
    throw new Rejected(`its message type is ${UNREADABLE_TYPE}, which is reserved`);
  }
  return {
    id,
    ...(externalId && { externalId }),
    ...(formerly && { formerly }),
    messageType,
    payload: exact('the payload', candidate.payload),
    headers: toHeaders(candidate),
    correlationId: optional('correlation id', candidate.correlationId, columns.correlationId),
    partitionKey: optional('partition key', candidate.partitionKey, columns.partitionKey),
    ...toTenant(candidate),
  };
}

function toTenant(candidate: Candidate): Pick<ReadMessage, 'tenant'> | undefined {
  const tenant = optional('tenant', candidate.tenant, columns.tenant);
  if (tenant === null) return undefined;
  const rule = brokenTenantRule(tenant);
  if (rule) throw new Rejected(`its tenant must be ${rule}`);
  return { tenant };
}

function required(what: string, value: unknown, limit: number): string {
  const text = optional(what, value, limit);
  if (!text) throw new Rejected(`it has no ${what}`);
  return text;
}

function optional(what: string, value: unknown, limit: number): string | null {
  if (value === undefined || value === null) return null;
  if (typeof value !== 'string')
    throw new Rejected(`its ${what} must be a string, but is of type ${typeof value}`);
  if (value.length > limit && characters(value) > limit) {
    throw new Rejected(`its ${what} has ${characters(value)} characters, but the limit is ${limit}`);
  }
  return exact(`its ${what}`, value);
}

function toHeaders(candidate: Candidate): Headers {
  const headers = Object.entries(candidate.headers ?? {}).filter(
    ([name]) => !name.startsWith(reservedPrefix),
  );
  headers.push(
    [names.traceparent, candidate.traceparent],
    [names.source, candidate.source],
    [names.hops, candidate.hops],
  );
  const given = headers.filter(([, value]) => value !== undefined && value !== null);
  return Object.fromEntries(
    given.map((pair) => pair.map((part) => exact('a header', asText('header', part)))),
  );
}

/** A string as it is, and any other value as JSON. */
export function asText(what: string, value: unknown): string {
  if (typeof value === 'string' || typeof value === 'bigint') return String(value);
  return serialisePayload(value ?? null, what, { changes: 'allow' });
}

/** Refuses text that the database would have to alter. */
function exact(what: string, text: string): string {
  if (!unstorable(text)) return text;
  const nul = text.indexOf('\0');
  throw new Rejected(`${what} contains ${nul >= 0 ? `a NUL at position ${nul}` : 'a lone surrogate'}`);
}
