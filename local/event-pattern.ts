import { BlockList, isIPv6 } from 'node:net';

/** An EventBridge event pattern. A field holds a nested pattern or a list of alternatives. */
export type EventPattern = Readonly<Record<string, unknown>>;

/** Whether an event matches. Source: "Comparison operators for use in event patterns" in the EventBridge guide. */
export function matches(pattern: EventPattern, event: unknown): boolean {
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
  const test = stringTests[operator];
  if (test === undefined) throw new Error(`An event pattern uses an unknown operator: ${operator}`);
  if (typeof value !== 'string') return false;
  return operands.some((one) =>
    isObject(one)
      ? test(value.toLowerCase(), String(one['equals-ignore-case']).toLowerCase())
      : test(value, String(one)),
  );
}

const stringTests: Readonly<Record<string, (value: string, operand: string) => boolean>> = {
  prefix: (value, prefix) => value.startsWith(prefix),
  suffix: (value, suffix) => value.endsWith(suffix),
  'equals-ignore-case': (value, other) => value.toLowerCase() === other.toLowerCase(),
  wildcard(value, pattern) {
    const source = pattern.replace(/\\[*\\]|\W/g, (part) => (part === '*' ? '.*' : `\\${part.at(-1)}`));
    return new RegExp(`^${source}$`, 's').test(value);
  },
  cidr(value, range) {
    const [network = '', bits] = range.split('/');
    const family = isIPv6(network) ? 'ipv6' : 'ipv4';
    const addresses = new BlockList();
    addresses.addSubnet(network, Number(bits), family);
    return addresses.check(value, family);
  },
};

/** `bounds` alternates operators and numbers: `['>', 0, '<=', 5]`. */
function inRange(value: number, [operator, bound, ...rest]: readonly unknown[]): boolean {
  if (operator === undefined) return true;
  const relation = value === bound ? '=' : value < Number(bound) ? '<' : '>';
  return String(operator).includes(relation) && inRange(value, rest);
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null;
}
