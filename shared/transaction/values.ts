/**
 * Copies a statement's values at the call. The statement may wait for its turn, and the caller may change them meanwhile.
 *
 * An instance of the application's own class is left to the driver, because a copy could be sent differently. A
 * subclass of `Date`, for example, may have its own time zone.
 * @param take gives the value to send for a plain object. By default, that is the object itself
 */
export function takeValues(values: readonly unknown[], take = (value: object): unknown => value): unknown[] {
  return Array.from(values).map((value) => {
    if (typeof value !== 'object' || value === null) return value;
    if (Array.isArray(value)) return takeValues(value, take);
    if (ArrayBuffer.isView(value))
      return Buffer.from(new Uint8Array(value.buffer, value.byteOffset, value.byteLength));
    const prototype: unknown = Object.getPrototypeOf(value);
    // SQL Server's driver reads a date's own field `nanosecondDelta`.
    if (prototype === Date.prototype) return Object.assign(new Date(value as Date), value);
    return prototype === Object.prototype || prototype === null ? take(value) : value;
  });
}
