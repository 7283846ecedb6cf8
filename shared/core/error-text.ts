import { isFollowing } from './first-error.ts';
import { withoutQueryValues } from './query-values.ts';
import { withoutSecrets } from './secrets.ts';
import { storable } from './text.ts';
import { withoutUrlSecrets } from './url-secrets.ts';

const MAX_DEPTH = 3;
const MAX_INNER_ERRORS = 3;
/** Only the start of a huge text is searched for secrets. Far less than this is kept. */
const SEARCHED = 20_000;
/** A huge cause is cut to this length, which leaves room for the errors that wrap it. */
const CAUSE_LENGTH = 3_000;
/** Reasons are grouped by their first 500 characters, so a longer message would hide its cause. */
const SHORT = 200;

/**
 * The one way to turn an error into a reason for a column, a log or a terminal. Has names, messages, causes and inner
 * errors, but no stack and no secrets. At most 4,000 storable characters. Never throws.
 *
 * The thrown error leads, as in `error ← cause`, because programs match on a reason's start. A wrapper that would hide
 * its cause follows it instead, as in `cause → wrapper`.
 */
export function errorText(error: unknown, { keepQueryValues = false } = {}): string {
  const text = error == null ? '' : describe(error, 0, keepQueryValues);
  return storable(text || `nothing was thrown (${error === null ? 'null' : typeof error})`);
}

/** `instanceof Error`, for an error of any realm. Under Jest, Node's own errors come from another one. */
export function isError(value: unknown): value is Error {
  return inherits(value, 'Error');
}

function inherits(value: unknown, className: string): boolean {
  if (typeof value !== 'object' || value === null) return false;
  const parent: object | null = Object.getPrototypeOf(value);
  return parent?.constructor?.name === className || inherits(parent, className);
}

function describe(error: unknown, depth: number, keepValues: boolean): string {
  let text = `a value that cannot be described (${typeof error})`;
  try {
    const masked = (message: string) => (keepValues ? message : withoutQueryValues(message, error));
    text = safe(isError(error) ? headline(error, masked(String(error.message))) : masked(textOf(error)));
    // Prisma's innermost cause is a plain object, which may follow an earlier error too.
    if (depth === MAX_DEPTH || !(isError(error) || isFollowing(error))) return text;
    const wrapper = error as Error;
    const errors = inherits(error, 'AggregateError') ? (error as AggregateError).errors : [];
    if (errors.length > 0) text += ` [${inner(errors, depth + 1, keepValues)}]`;
    if (wrapper.cause == null) return text;
    const cause = describe(wrapper.cause, depth + 1, keepValues);
    if (!hidesCause(text) || (isOwn(wrapper) && text.includes(cause))) return `${text} ← ${cause}`;
    return `${storable(cause, CAUSE_LENGTH)} → ${text}`;
  } catch {
    // A thrown value may be a Proxy, or have getters that throw.
    return text;
  }
}

/** Drizzle's wrapper says nothing but its statement, which fills a table's column even when it is short. */
function hidesCause(wrapper: string): boolean {
  return wrapper.length > SHORT || /^\w+: Failed query: /.test(wrapper);
}

/** A thrown value that is no `Error`. */
function textOf(value: unknown): string {
  if (typeof value === 'string') return value;
  try {
    return JSON.stringify(value) ?? typeof value;
  } catch (error) {
    // It has a cycle or a BigInt. Only its message is taken: an HTTP client's response also holds the request.
    const { message } = Object(value);
    if (typeof message !== 'string' || message === '') throw error;
    return message;
  }
}

/** Each error is masked by itself, because a mask may run to the end of its text. */
function safe(text: string): string {
  return withoutUrlSecrets(withoutSecrets(text.slice(0, SEARCHED)));
}

function isOwn({ code }: Error & { readonly code?: unknown }): boolean {
  return typeof code === 'string' && code.startsWith('RELAYBOX_');
}

function inner(errors: readonly unknown[], depth: number, keepValues: boolean): string {
  const shown = errors.slice(0, MAX_INNER_ERRORS).map((error) => describe(error, depth, keepValues));
  if (errors.length > shown.length) shown.push(`${errors.length - shown.length} more`);
  return shown.join('; ');
}

function headline(
  error: Error & { readonly code?: unknown; readonly number?: unknown },
  said: string,
): string {
  const { name, code, number } = error;
  // V8 quotes the text it failed to parse, which may be a payload.
  const message = said
    .slice(0, SEARCHED)
    .replace(/^(?:Unexpected token .*|".*") is not valid JSON$/s, 'The text is not valid JSON');
  if (isOwn(error)) return message;
  // SQL Server's errors all have the same code, and differ in their number.
  const codes = [code, number].filter((each) => typeof each === 'string' || typeof each === 'number');
  return `${name}: ${message}${codes.length > 0 ? ` (${codes.join(' ')})` : ''}`;
}

/**
 * The stack frames of an error and its causes, without their messages: `errorText` has those. At most 4,000 storable
 * characters. Undefined if there are none. Never throws.
 */
export function errorStack(error: unknown): string | undefined {
  const stacks: string[] = [];
  try {
    for (let current = error; isError(current) && stacks.length <= MAX_DEPTH; current = current.cause) {
      // The message goes first, because a payload in it could look like a frame.
      const rest = String(current.stack).replace(current.message, '').slice(-SEARCHED);
      stacks.push([current.name, ...(rest.match(/^ {4}at .*/gm) ?? [])].join('\n'));
    }
  } catch {
    // Keep what could be read.
  }
  if (!stacks.some((stack) => stack.includes('\n'))) return undefined;
  return storable(withoutSecrets(stacks.join('\nCaused by ').slice(0, SEARCHED))) || undefined;
}
