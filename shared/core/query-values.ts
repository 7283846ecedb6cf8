/** ORMs and servers quote a failed statement's values, which usually come from a payload. */

type Mask = (text: string) => string;

/** From the first quotation mark to the last, in any of the servers' languages. A value may hold quotes itself. */
const quoted = fromFirstToLast(/["'«»„“”‘「]/, /["'«»“”’」]/g);
/** A number that is not part of a name, or the size of a type. */
const NUMBER = /(?<![\w(,$])-?\d[\w.:+-]*/g;
/** Knex puts the statement before the server's message. */
const STATEMENT = /^(?:select|insert|update|delete|with|merge)\s.*? - /is;
/** Prisma may first quote the source around the call, which it marks with an arrow. The arguments come after that. */
const PRISMA_ARGUMENTS = /(` invocation(?: in\n[^→]*→|(?! in\n[^→]*→)).{0,2000}?)\{\n.*?(?=\n\n\w|$)/s;

/** More than an error's text can hold. */
const KEPT = 5_000;

const wholly = (text: string) => quoted(text).replace(NUMBER, '***');

/** SQL Server's errors that quote a value, by number. The keys' and columns' names stay. */
const SQL_SERVER: readonly [readonly number[], Mask][] = [
  // Overflows, conversions, spatial and XML input, time zones and JSON.
  [[220, 232, 244, 245, 248, 6522, 6926, 9436, 9820, 13607, 13609], wholly],
  [[1505, 2601, 2627], fromFirstToLast(/\(/, /\)/g)],
  [[2628], fromFirstToLast(/(?<=[:：]\s?)["'«„“]/, /["'»“”]/g)],
];

/** For messages that have lost their code, as when an ORM or a handler has copied them. Quotes may be escaped as JSON. */
const IN_ENGLISH: readonly Mask[] = [
  (text) => text.replace(/((?:\n|\\n)params: ).*/s, '$1***'), // Drizzle
  (text) => text.replace(PRISMA_ARGUMENTS, '$1{ *** }'),
  // PostgreSQL
  fromFirstToLast(/(?<=invalid input (?:syntax|value) for [\w ."\\]{1,100}: )\\?"/, /"/g),
  fromFirstToLast(
    /(?<=(?:out of range|malformed \w+ literal|invalid \w+ value|in ts(?:query|vector)): )\\?"/,
    /"/g,
  ),
  (text) => text.replace(/(field value out of range: )-?\d[\d.:-]*/, '$1***'),
  fromFirstToLast(/\\?"/, /"(?= is out of range for type| is not a valid \w+ digit)/g),
  fromFirstToLast(/(?<=invalid value |time zone )\\?"/, /"(?= for \\?"| not recognized)/g),
  fromFirstToLast(/(?<=Key \(.{1,200}\)=|Failing row contains )\(/s, /\)/g),
  // SQL Server
  fromFirstToLast(
    /(?<=duplicate key value is |Truncated value: |(?:converting|conversion of) the \w+ value )[(']/,
    /[)']/g,
  ),
  (text) => text.replace(/(overflow error for [\w ]{1,30}, value = )-?[\d.]+/, '$1***'),
];

/** One pattern with `.*` between the two would read the rest of the text again for each opening that nothing closes. */
function fromFirstToLast(opening: RegExp, closing: RegExp): Mask {
  return (text) => {
    const first = opening.exec(text);
    if (!first) return text;
    const rest = text.slice(first.index + first[0].length);
    let end: number | undefined;
    for (const found of rest.matchAll(closing)) end = found.index + found[0].length;
    return end === undefined ? text : `${text.slice(0, first.index)}***${rest.slice(end)}`;
  };
}

/** Replaces the values in an error's message with `***`. A server's code decides first, because servers translate their texts. */
export function withoutQueryValues(message: string, error: unknown): string {
  const byCode = wrapped(error).reduce((text, each) => {
    const said = String(each['message']).replace(STATEMENT, '');
    const mask = maskFor(each);
    return mask ? text.replace(said, () => mask(said)) : text;
  }, message);
  // The end of a huge text stays, because it has the quote that closes the value.
  const short = byCode.length > 2 * KEPT ? byCode.slice(0, KEPT) + byCode.slice(-KEPT) : byCode;
  return IN_ENGLISH.reduce((text, mask) => mask(text), short);
}

type Fields = Readonly<Record<string, unknown>>;

/** PostgreSQL's data exceptions are class 22. */
function maskFor({ code, number }: Fields): Mask | undefined {
  if (typeof code === 'string' && /^22[\dA-Z]{3}$/.test(code)) return wholly;
  return SQL_SERVER.find(([numbers]) => numbers.includes(number as number))?.[1];
}

/** The driver's error first, then the ones that wrap it and may repeat its message. */
function wrapped(error: unknown, depth = 4): Fields[] {
  if (depth === 0 || typeof error !== 'object' || error === null) return [];
  const { cause, original, originalError, driverError } = error as Fields;
  return [...wrapped(cause ?? original ?? originalError ?? driverError, depth - 1), error as Fields];
}
