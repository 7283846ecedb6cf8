/** A key for a warning to quote. One that does not read like a field's name, such as an id or an address, is data. */
export function fieldName(key: string): string {
  return /^[A-Za-z_$][A-Za-z_$-]{0,39}\d{0,2}$/.test(key) ? key : '*';
}
