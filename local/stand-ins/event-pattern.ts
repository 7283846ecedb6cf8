import { BlockList, isIP, isIPv6 } from 'node:net';
import { ConfigurationError } from '../../shared/core/errors.ts';

/** An EventBridge event pattern. A field holds a nested pattern or a list of alternatives. */
export type EventPattern = Readonly<Record<string, unknown>>;

/** Whether an event matches. Source: "Comparison operators for use in event patterns" in the EventBridge guide. */
export function matches(pattern: EventPattern, event: unknown): boolean {
  if (!isObject(pattern)) throw new ConfigurationError('An event pattern must be an object');
  // All fields of a nested pattern must match within the same element of an array.
  if (Array.isArray(event) && event.length > 0) return event.some((element) => matches(pattern, element));
  return Object.entries(pattern).every(([field, expected]) => {
    if (field === '$or' && Array.isArray(expected)) return expected.some((one) => matches(one, event));
    const value = valueAt(event, field);
    if (!Array.isArray(expected)) return isObject(expected) && matches(expected, value);
    const leaves = [value].flat(10).filter((leaf) => leaf !== undefined && !isObject(leaf));
    return expected.some((one) =>
      isObject(one) && 'exists' in one
        ? one['exists'] === leaves.length > 0
        : leaves.some((leaf) => accepts(one, leaf)),
    );
  });
}

/** Follows a path such as `detail.order.id`. A field whose own name has the dots comes first. */
export function valueAt(value: unknown, path: string): unknown {
  if (isObject(value) && Object.hasOwn(value, path)) return value[path];
  const step = (at: unknown, name: string) =>
    isObject(at) && Object.hasOwn(at, name) ? at[name] : undefined;
  return path.split('.').filter(Boolean).reduce(step, value);
}

function accepts(expected: unknown, value: unknown): boolean {
  if (!isObject(expected)) return expected === value;
  const [operator = '', operand] = Object.entries(expected)[0] ?? [];
  const operands = [operand].flat();
  if (operator === 'anything-but') return !operands.some((one) => accepts(one, value));
  if (operator === 'numeric') return typeof value === 'number' && inRange(value, operands);
  const test = Object.hasOwn(stringTests, operator) ? stringTests[operator] : undefined;
  if (test === undefined)
    throw new ConfigurationError(`An event pattern uses an unknown operator: ${operator}`);
  if (typeof value !== 'string') return false;
  return operands.some((one) =>
    isObject(one)
      ? test(value.toLowerCase(), textOf(one['equals-ignore-case']).toLowerCase())
      : test(value, textOf(one)),
  );
}

function textOf(operand: unknown): string {
  if (isObject(operand)) throw new ConfigurationError('An event pattern has an object where a value belongs');
  return String(operand);
}

const stringTests: Readonly<Record<string, (value: string, operand: string) => boolean>> = {
  prefix: (value, prefix) => value.startsWith(prefix),
  suffix: (value, suffix) => value.endsWith(suffix),
  'equals-ignore-case': (value, other) => value.toLowerCase() === other.toLowerCase(),
  // Not a regular expression, which would backtrack without end on a few stars.
  wildcard(value, pattern) {
    const parts = [''];
    for (const [part] of pattern.matchAll(/\\[*\\]|./gs)) {
      if (part === '*') parts.push('');
      else parts[parts.length - 1] += part.slice(-1);
    }
    const [first = '', ...middle] = parts;
    const last = middle.pop();
    if (last === undefined) return value === first;
    let at = first.length;
    for (const part of middle) {
      const found = value.indexOf(part, at);
      if (found < 0) return false;
      at = found + part.length;
    }
    return value.startsWith(first) && value.endsWith(last) && at <= value.length - last.length;
  },
  cidr(value, range) {
    const [network = '', bits] = range.split('/');
    const family = isIPv6(network) ? 'ipv6' : 'ipv4';
    if (!isIP(network) || !/^\d+$/.test(bits ?? '') || Number(bits) > (family === 'ipv6' ? 128 : 32))
      throw new ConfigurationError(`An event pattern has an invalid cidr: ${range}`);
    const addresses = new BlockList();
    addresses.addSubnet(network, Number(bits), family);
    return addresses.check(value, family);
  },
};

/** `bounds` alternates operators and numbers: `['>', 0, '<=', 5]`. */
function inRange(value: number, [operator, bound, ...rest]: readonly unknown[]): boolean {
  if (operator === undefined) return true;
  const relation = value === bound ? '=' : value < Number(textOf(bound)) ? '<' : '>';
  return textOf(operator).includes(relation) && inRange(value, rest);
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null;
}
