import { oneLine } from '../../../shared/operations/wording/format.ts';

/** Cuts a name in the middle, because related names often differ only at their end. */
function cut(name: string, length: number): string {
  const line = oneLine(name);
  if (line.length <= length) return line;
  const kept = Math.floor((length - 1) / 2);
  return `${line.slice(0, kept)}…${line.slice(-kept)}`.toWellFormed();
}

/** A name for a tight place. It stays whole if it would look like another one `among` its neighbours. */
export function shortName(name: string, length: number, among: readonly string[] = []): string {
  const short = cut(name, length);
  if (short === name) return name;
  return among.some((other) => other !== name && cut(other, length) === short) ? oneLine(name) : short;
}
