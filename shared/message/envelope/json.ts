/**
 * Cuts a payload out of its envelope as text, so that numbers beyond 2^53, key order and formatting survive.
 * The scanning functions expect JSON that has already been parsed once, and so is valid.
 */

/** A parsed JSON object. */
export type JsonObject = Readonly<Record<string, unknown>>;

/** Returns undefined unless the text is a JSON object. */
export function parseObject(text: string): JsonObject | undefined {
  try {
    return asObject(JSON.parse(text));
  } catch {
    return undefined;
  }
}

/** Returns undefined for arrays, null and primitives. */
export function asObject(value: unknown): JsonObject | undefined {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return undefined;
  return value as JsonObject;
}

/** The members of an object for which `pick` finds a string. */
export function stringsOf(object: unknown, pick = (member: unknown) => member): Record<string, string> {
  const picked = Object.entries(asObject(object) ?? {}).map(([name, member]) => [name, pick(member)]);
  return Object.fromEntries(picked.filter(([, value]) => typeof value === 'string'));
}

/** True for any valid JSON. */
export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** A member's exact text. If the name repeats, the last one wins, as in `JSON.parse`. */
export function memberText(json: string, name: string): string | undefined {
  let found: string | undefined;
  for (const [each, text] of members(json)) if (each === name) found = text;
  return found;
}

/** Replaces an object's numbers, arrays and objects by their text in `json`, without white space. */
export function withExactText(object: JsonObject, json: () => string | undefined): JsonObject {
  const inexact = (value: unknown) =>
    typeof value === 'number' || (typeof value === 'object' && value !== null);
  if (!Object.values(object).some(inexact)) return object;
  const texts = new Map(members(json() ?? ''));
  const compact = (name: string) => texts.get(name)?.replace(/("[^"\\]*(?:\\.[^"\\]*)*")|\s+/g, '$1');
  return Object.fromEntries(
    Object.entries(object).map(([name, value]) => [name, inexact(value) ? compact(name) : value]),
  );
}

/** The names and exact texts of an object's members. It does not recurse, so any depth is safe. */
export function* members(json: string): Generator<readonly [name: string, text: string]> {
  for (const { name, value, end } of places(json)) yield [name, json.slice(value, end)];
}

/** Appends a member to an object, in place of any of that name. `withoutMember` restores the exact text. */
export function withMember(json: string, name: string, text: string): string {
  const others = withoutMember(json, name);
  const close = others.lastIndexOf('}');
  const isEmpty = skipSpace(others, others.indexOf('{') + 1) === close;
  const member = `${isEmpty ? '' : ','}${JSON.stringify(name)}:${text}`;
  return others.slice(0, close) + member + others.slice(close);
}

/** Cuts every member of that name out of an object, each with one comma. The other members keep their text. */
export function withoutMember(json: string, name: string): string {
  let kept = '';
  let from = 0;
  let isFirst = true;
  for (const place of places(json)) {
    if (place.name !== name) {
      isFirst = false;
      continue;
    }
    kept += json.slice(from, isFirst ? place.start : json.lastIndexOf(',', place.start));
    const after = skipSpace(json, place.end);
    from = isFirst && json[after] === ',' ? after + 1 : place.end;
  }
  return kept + json.slice(from);
}

/** Where a member's name starts, where its value starts, and the index after that value. */
interface Place {
  readonly name: string;
  readonly start: number;
  readonly value: number;
  readonly end: number;
}

function* places(json: string): Generator<Place> {
  let at = skipSpace(json, 0);
  if (json[at] !== '{') return;
  at = skipSpace(json, at + 1);
  while (json[at] === '"') {
    const nameEnd = endOfString(json, at);
    const value = skipSpace(json, skipSpace(json, nameEnd) + 1);
    const end = endOfValue(json, value);
    yield { name: JSON.parse(json.slice(at, nameEnd)) as string, start: at, value, end };
    at = skipSpace(json, end);
    if (json[at] === ',') at = skipSpace(json, at + 1);
  }
}

function skipSpace(json: string, from: number): number {
  let at = from;
  while (json[at] === ' ' || json[at] === '\n' || json[at] === '\r' || json[at] === '\t') at++;
  return at;
}

/** The index after the closing quote of the string that opens at `from`. */
function endOfString(json: string, from: number): number {
  let at = from + 1;
  while (at < json.length && json[at] !== '"') at += json[at] === '\\' ? 2 : 1;
  return at + 1;
}

function endOfValue(json: string, from: number): number {
  if (json[from] === '"') return endOfString(json, from);
  let depth = 0;
  for (let at = from; at < json.length; at++) {
    const character = json[at] as string;
    if (character === '"') at = endOfString(json, at) - 1;
    else if (character === '{' || character === '[') depth++;
    else if (character === '}' || character === ']') {
      if (depth === 0) return at;
      if (--depth === 0) return at + 1;
    } else if (depth === 0 && ', \n\r\t'.includes(character)) return at;
  }
  return json.length;
}
