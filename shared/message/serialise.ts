import { MessageRefused } from '../core/errors.ts';
import { warnOnce } from '../core/warn.ts';
import { sizes } from './limits.ts';
import { looksRounded } from './numbers.ts';

interface SerialiseOptions {
  /** Warns about integers that seem to have lost digits. A mapping has an exact check instead. */
  readonly rounding?: boolean;
  /** The limit that the caller will check. A payload far beyond it is refused before it can exhaust the memory. */
  readonly maxBytes?: number;
}

/** Below this many characters a payload is serialised whole, so that its refusal can give the exact size. */
const ALWAYS_MEASURED = 16 * 2 ** 20;

/**
 * Serialises a payload for any transport. A `Date` becomes ISO text and a `bigint` a string of digits. Anything JSON
 * would silently lose, such as a Map's entries or NaN, is refused with its path.
 */
export function serialisePayload(
  payload: unknown,
  field = 'payload',
  options: SerialiseOptions = {},
): string {
  let text: string | undefined;
  try {
    text = JSON.stringify(payload, carrier(field, options));
  } catch (error) {
    if (error instanceof MessageRefused) throw error;
    const depth = error instanceof RangeError ? `, at most ${sizes.nesting} levels deep` : '';
    throw new MessageRefused(field, `a value that JSON can represent${depth}`, whyNot(error));
  }
  if (text === undefined) throw new MessageRefused(field, 'a value that JSON can represent', typeof payload);
  return escapeNoncharacters(text);
}

/** SQS refuses U+FFFE and U+FFFF, and `JSON.stringify` does not escape them. */
export function escapeNoncharacters(json: string): string {
  return json.replace(/[\uFFFE\uFFFF]/g, (character) => (character === '\uFFFE' ? '\\ufffe' : '\\uffff'));
}

/** Levels of arrays and objects in a JSON text. */
export function nesting(json: string): number {
  let depth = 0;
  let deepest = 0;
  let inString = false;
  for (let at = 0; at < json.length; at++) {
    const character = json[at];
    if (inString) {
      if (character === '\\') at += 1;
      else if (character === '"') inString = false;
    } else if (character === '"') inString = true;
    else if (character === '{' || character === '[') deepest = Math.max(deepest, ++depth);
    else if (character === '}' || character === ']') depth -= 1;
  }
  return deepest;
}

/**
 * A replacer that tracks the path to the current member. It reads the original value from `this`, because `toJSON`
 * has already run on `value`.
 */
function carrier(
  field: string,
  { rounding, maxBytes = Infinity }: SerialiseOptions,
): (this: unknown, key: string, value: unknown) => unknown {
  const holders: unknown[] = [];
  const names: string[] = [];
  const most = Math.max(maxBytes, ALWAYS_MEASURED);
  let characters = 0;
  const warn = (key: string, warning: (path: string) => string) =>
    warnOnce(warning(pathOf(field, holders, [...names, key]).replace(/\[\d+\]/g, '[]')));
  return function carry(key, value) {
    while (holders.length > 0 && holders.at(-1) !== this) {
      holders.pop();
      names.pop();
    }
    if (typeof value === 'bigint') return value.toString();
    const loss = lossOf(this, key, value);
    if (loss) throw new MessageRefused(pathOf(field, holders, [...names, key]), loss.limit, loss.actual);
    if (typeof value === 'string') characters += value.length;
    if (characters > most)
      throw new MessageRefused(field, `at most ${maxBytes} bytes`, `more than ${most} bytes`);
    if (rounding && typeof value === 'number' && looksRounded(value)) warn(key, rounded);
    if (typeof value === 'object' && value !== null) {
      if (wasBuffer(this, key, value)) warn(key, buffer);
      if (holders.length === sizes.nesting) throw new RangeError();
      holders.push(value);
      names.push(key);
    }
    return value;
  };
}

const rounded = (path: string) =>
  `The integer at ${path} is too large for a JavaScript number, and has probably been rounded. Read the JSON with parseJson from 'relaybox', which keeps the digits, or pass a string or a bigint.`;

const buffer = (path: string) =>
  `The Buffer at ${path} is stored as {"type":"Buffer","data":[…]}. Pass parseJson(buffer.toString()) for JSON, buffer.toString() for text, or buffer.toString('base64') for bytes.`;

function wasBuffer(holder: unknown, key: string, value: object): boolean {
  return (
    (value as { type?: unknown }).type === 'Buffer' &&
    Buffer.isBuffer((holder as Record<string, unknown>)[key])
  );
}

interface Loss {
  readonly actual: string;
  readonly limit: string;
}

/** Finds values that JSON would silently turn into null or `{}`. */
function lossOf(holder: unknown, key: string, value: unknown): Loss | undefined {
  switch (typeof value) {
    case 'string':
    case 'boolean':
      return undefined;
    case 'number':
      return Number.isFinite(value) ? undefined : { actual: String(value), limit: 'a finite number' };
    case 'object':
      break;
    default:
      return Array.isArray(holder)
        ? {
            actual: typeof value === 'undefined' ? 'undefined' : `a ${typeof value}`,
            limit: 'a JSON value or null',
          }
        : undefined;
  }
  if (value !== null) return lossOfObject(value);
  const original = (holder as Record<string, unknown>)[key];
  return original instanceof Date && Number.isNaN(original.getTime())
    ? { actual: 'an invalid Date', limit: 'a valid Date' }
    : undefined;
}

/** Kinds of objects whose content is all in the members that JSON writes. */
const open = new Set(['Object', 'Array', 'String', 'Boolean', 'Arguments']);

function lossOfObject(value: object): Loss | undefined {
  if (typeof (value as { readonly then?: unknown }).then === 'function') {
    return { actual: 'a promise', limit: 'a resolved value (await it first)' };
  }
  const kind = Object.prototype.toString.call(value).slice(8, -1);
  if (ArrayBuffer.isView(value) || kind.endsWith('ArrayBuffer')) {
    return {
      actual: `binary data (${kind})`,
      limit: "a string, such as Buffer.from(bytes).toString('base64')",
    };
  }
  if (kind === 'Object' && hidesState(value)) {
    return {
      actual: 'a class instance with no public fields',
      limit: 'a plain object, or have a toJSON() method',
    };
  }
  if (open.has(kind)) return undefined;
  if (kind === 'Number') return lossOf(undefined, '', Number(value));
  if (kind === 'Error')
    return { actual: 'an Error', limit: 'a plain object, such as { message: error.message }' };
  // A Map, a Set or a RegExp has content that JSON cannot see.
  if (Object.keys(value).length > 0) return undefined;
  const how = kind === 'Map' || kind === 'Set' ? `, e.g. [...${kind.toLowerCase()}]` : '';
  return { actual: `a ${kind}`, limit: `an array or a plain object${how}` };
}

/** An instance without fields holds its state in private fields or getters, unless its class is empty too. */
function hidesState(value: object): boolean {
  let prototype = Object.getPrototypeOf(value);
  // The last prototype is `Object.prototype`, of this realm or another.
  while (prototype && Object.getPrototypeOf(prototype) && Object.keys(value).length === 0) {
    if (Reflect.ownKeys(prototype).length > 1 || /#\w/.test(String(prototype.constructor))) return true;
    prototype = Object.getPrototypeOf(prototype);
  }
  return false;
}

/** A member's path, such as `payload.lines[3].total`. */
function pathOf(field: string, holders: readonly unknown[], names: readonly string[]): string {
  const steps = names.slice(1).map((name, at) => {
    if (Array.isArray(holders[at])) return `[${name}]`;
    return /^[\w$]+$/.test(name) ? `.${name}` : `[${JSON.stringify(name.slice(0, 60))}]`;
  });
  const path = `${field}${steps.join('')}`;
  return path.length > 200 ? `…${path.slice(-200).toWellFormed()}` : path;
}

function whyNot(error: unknown): string {
  if (error instanceof RangeError) return 'nested too deeply, or too large to serialise';
  if (error instanceof TypeError && /circular|cyclic/i.test(error.message)) return 'a circular structure';
  return `a value whose serialisation threw ${error instanceof Error ? error.name : typeof error}`;
}
