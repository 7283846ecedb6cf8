import { createHash, randomInt, randomUUID } from 'node:crypto';
import { MessageRefused } from '../core/errors.ts';

const uuid = /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/i;

/** True for a UUID of any version in its usual form. */
export function isUuid(text: string): boolean {
  return uuid.test(text);
}

let lastMs = 0;
let counter = 0;

/** A version 7 UUID. Ids from one process always ascend, even if the clock is set back, so new rows share index pages. */
export function newId(now: number = Date.now()): string {
  if (now > lastMs) {
    lastMs = now;
    // Twelve bits count within a millisecond; starting in the lower half leaves room for 2,048.
    counter = randomInt(0x800);
  } else if (++counter > 0xfff) {
    lastMs += 1;
    counter = 0;
  }
  const time = lastMs.toString(16).padStart(12, '0');
  // A version 4 UUID has the same tail, and draws from a cached pool instead of calling OpenSSL each time.
  return `${time.slice(0, 8)}-${time.slice(8)}-${(0x7000 | counter).toString(16)}${randomUUID().slice(18)}`;
}

/**
 * Derives a stable UUID from a business key. The same parts always give the same id, so adding the message again
 * returns `added: false`. Boundaries matter: `('a', 'bc')` and `('ab', 'c')` give different ids.
 *
 * @example
 * await outbox.add(tx, { id: messageId('invoice', 4711, 'created'), … });
 */
export function messageId(...parts: readonly (string | number)[]): string {
  if (parts.length === 0) throw new MessageRefused('id', 'built from at least one part', 'empty');
  const hash = createHash('sha256').update('relaybox message id\n');
  for (const part of parts) {
    const text = String(part);
    // A lone surrogate or NaN would give many different keys the same id.
    if (!text.isWellFormed() || (typeof part === 'number' && !Number.isFinite(part))) {
      throw new MessageRefused('id', 'built from finite numbers and well-formed text', `built from ${text}`);
    }
    hash.update(`${Buffer.byteLength(text)}:${text}`);
  }
  const bytes = hash.digest().subarray(0, 16);
  bytes.writeUInt8(0x80 | (bytes.readUInt8(6) & 0x0f), 6);
  bytes.writeUInt8(0x80 | (bytes.readUInt8(8) & 0x3f), 8);
  return bytes.toString('hex').replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}
