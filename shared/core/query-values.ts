/** ORMs and servers quote a failed statement's values, which usually come from a payload. */

/** From the first quotation mark to the last, in any of the servers' languages. A value may hold quotes itself. */
const QUOTED = /["'«»„“”‘「].*["'«»“”’」]/s;
/** A number that is not part of a name, or the size of a type. */
const NUMBER = /(?<![\w(,$])-?\d[\w.:+-]*/g;
/** Knex puts the statement before the server's message. */
const STATEMENT = /^(?:select|insert|update|delete|with|merge)\s.*? - /is;

/** More than an error's text can hold. */
const KEPT = 5_000;

const wholly = (text: string) => text.replace(QUOTED, '***').replace(NUMBER, '***');

/** SQL Server's errors that quote a value, by number. The keys' and columns' names stay. */
const SQL_SERVER: readonly [readonly number[], (text: string) => string][] = [
  // Overflows, conversions, spatial and XML input, time zones and JSON.
  [[220, 232, 244, 245, 248, 6522, 6926, 9436, 9820, 13607, 13609], wholly],
  [[1505, 2601, 2627], (text) => text.replace(/\(.*\)/s, '***')],
  [[2628], (text) => text.replace(/(?<=[:：]\s?)["'«„“].*["'»“”]/s, '***')],
];

/** For messages that have lost their code, as when an ORM or a handler has copied them. Quotes may be escaped as JSON. */
const IN_ENGLISH: readonly [RegExp, string][] = [
  [/((?:\n|\\n)params: ).*/s, '$1***'], // Drizzle
  [/(` invocation.{0,2000}?)\{\n.*?(?=\n\n\w|$)/s, '$1{ *** }'], // Prisma
  // PostgreSQL
  [/(invalid input (?:syntax|value) for [\w ."\\]{1,100}: )\\?".*"/s, '$1***'],
  [/((?:out of range|malformed \w+ literal|invalid \w+ value|in ts(?:query|vector)): )\\?".*"/s, '$1***'],
  [/(field value out of range: )-?\d[\d.:-]*/, '$1***'],
  [/\\?".*"( is out of range for type| is not a valid \w+ digit)/s, '***$1'],
  [/(invalid value |time zone )\\?".*"( for \\?"| not recognized)/s, '$1***$2'],
  [/(Key \(.{1,200}?\)=|Failing row contains )\(.*\)/s, '$1***'],
  // SQL Server
  [
    /(duplicate key value is |Truncated value: |(?:converting|conversion of) the \w+ value )[('].*[)']/s,
    '$1***',
  ],
  [/(overflow error for [\w ]{1,30}, value = )-?[\d.]+/, '$1***'],
];

/** Replaces the values in an error's message with `***`. A server's code decides first, because servers translate their texts. */
export function withoutQueryValues(message: string, error: unknown): string {
  const byCode = wrapped(error).reduce((text, each) => {
    const said = String(each['message']).replace(STATEMENT, '');
    const mask = maskFor(each);
    return mask ? text.replace(said, () => mask(said)) : text;
  }, message);
  // The end of a huge text stays, because it has the quote that closes the value.
  const short = byCode.length > 2 * KEPT ? byCode.slice(0, KEPT) + byCode.slice(-KEPT) : byCode;
  return IN_ENGLISH.reduce((text, [pattern, instead]) => text.replace(pattern, instead), short);
}

type Fields = Readonly<Record<string, unknown>>;

/** PostgreSQL's data exceptions are class 22. */
function maskFor({ code, number }: Fields): ((text: string) => string) | undefined {
  if (typeof code === 'string' && /^22[\dA-Z]{3}$/.test(code)) return wholly;
  return SQL_SERVER.find(([numbers]) => numbers.includes(number as number))?.[1];
}

/** The driver's error first, then the ones that wrap it and may repeat its message. */
function wrapped(error: unknown, depth = 4): Fields[] {
  if (depth === 0 || typeof error !== 'object' || error === null) return [];
  const { cause, original, originalError, driverError } = error as Fields;
  return [...wrapped(cause ?? original ?? originalError ?? driverError, depth - 1), error as Fields];
}
