import { types } from 'node:util';

/**
 * Copies a statement's values at the call. The statement may wait for its turn, and the caller may change them meanwhile.
 * @param take gives the value to send for any other object. By default, that is the object itself
 */
export function takeValues(values: readonly unknown[], take = (value: object): unknown => value): unknown[] {
  return values.map((value) => {
    if (typeof value !== 'object' || value === null) return value;
    if (Array.isArray(value)) return takeValues(value, take);
    if (types.isDate(value)) return new Date(value.getTime());
    if (!ArrayBuffer.isView(value)) return take(value);
    return Buffer.from(new Uint8Array(value.buffer, value.byteOffset, value.byteLength));
  });
}
