/** Any input gives a value or a named error, and what we write reads back the same. */
import { InvalidArgumentError } from 'commander';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { duration } from '../../cli/options.ts';
import { matches } from '../../local/stand-ins/event-pattern.ts';
import { ConfigurationError } from '../../shared/core/errors.ts';
import { resolveSettings } from '../../shared/engines/postgres/driver/connection-settings.ts';
import * as postgres from '../../shared/engines/postgres/driver/tx/control.ts';
import { outlineOf } from '../../shared/engines/postgres/driver/tx/outline.ts';
import { settingChanges } from '../../shared/engines/postgres/driver/tx/setting-changes.ts';
import { tokens } from '../../shared/engines/postgres/tokens.ts';
import { resolveSettings as resolveSqlServer } from '../../shared/engines/sqlserver/driver/connection-settings.ts';
import * as sqlServer from '../../shared/engines/sqlserver/driver/tx/control.ts';
import { readRecord } from '../../shared/message/envelope/read.ts';
import { psql } from '../../shared/migrations/read/psql.ts';
import { stepsOf } from '../../shared/migrations/read/script.ts';
import { sqlcmd } from '../../shared/migrations/read/sqlcmd.ts';
import { readSql } from '../support/read-sql.ts';

function holds<Input>(name: string, inputs: fc.Arbitrary<Input>, check: (input: Input) => void): void {
  test(name, () =>
    fc.assert(
      fc.property(inputs, (input) => void check(input)),
      { seed: 1, numRuns: 500 },
    ),
  );
}

/** Texts made of a language's own pieces get further into a parser than random characters do. */
const madeOf = (...pieces: string[]) =>
  fc.string({ unit: fc.constantFrom(...pieces), size: 'medium', maxLength: 20 });
const anyText = fc.string({ unit: 'grapheme', minLength: 1 });

function valueOr<Value>(named: new (message: string) => Error, parse: () => Value): Value | Error {
  try {
    return parse();
  } catch (error) {
    expect(error).toBeInstanceOf(named);
    return error as Error;
  }
}

describe('envelopes', () => {
  const shapes = [
    { specversion: '1.0', id: '1', source: 's', type: 't', data: {}, data_base64: null, extension: 1 },
    { specversion: '0.3', id: '1', source: 's', type: 't', data: 'e30=', datacontentencoding: 'base64' },
    { id: '1', source: 's', 'detail-type': 't', resources: [], detail: {} },
    { Type: 'Notification', TopicArn: 'a', Message: '{}', MessageAttributes: {} },
  ];
  const damaged = (shape: object) =>
    fc
      .dictionary(fc.constantFrom(...Object.keys(shape)), fc.jsonValue({ maxDepth: 2 }), { maxKeys: 2 })
      .map((damage) => ({ ...shape, ...damage }));
  const ours = damaged({ relaybox: '1', id: '1', type: 't', headers: {}, hops: '1', source: 's' });
  const envelope = fc.oneof(...shapes.map(damaged), fc.record({ metadata: ours, data: fc.jsonValue() }));

  holds('a damaged one is read, or is unreadable for a stated reason', envelope, (json) => {
    const read = readRecord({ messageId: 'm', body: JSON.stringify(json) });
    if ('unreadable' in read) expect(read.unreadable.reason).not.toMatch(/^\w*Error:/);
    else for (const value of Object.values(read.message.headers)) expect(value).toBeTypeOf('string');
  });

  holds('indentation, line ends and a byte-order mark change no header', envelope, (json) => {
    const read = (body: string) => {
      const result = readRecord({ messageId: 'm', body });
      return 'message' in result ? { ...result.message, payload: undefined } : result;
    };
    const fromWindows = `\uFEFF${JSON.stringify(json, null, '\t').replaceAll('\n', '\r\n')}`;
    expect(read(fromWindows)).toEqual(read(JSON.stringify(json)));
  });
});

describe.each([
  ['postgres', resolveSettings],
  ['sqlserver', resolveSqlServer],
])('%s URLs', (scheme, resolve) => {
  const read = (url: string) => valueOr(ConfigurationError, () => resolve({ url }));

  holds(
    'any text is read or refused',
    madeOf('u', ':', '@', '/', '?', '#', '%', '%2F', '[', ']', '=', '&', ' ', '1', 'sslmode', '__proto__'),
    (text) => [text, `${scheme}://${text}`, `${scheme}://u:p@h/${text}`].map(read),
  );

  holds('encoded parts read back the same', fc.tuple(anyText, anyText, anyText), ([user, password, name]) => {
    const [u, p, d] = [user, password, `d${name}`].map(encodeURIComponent);
    expect(read(`${scheme}://${u}:${p}@h/${d}`)).toMatchObject({
      host: 'h',
      user,
      database: `d${name}`,
      credentials: { password },
    });
  });

  holds(
    'an unescaped password is read whole, or refused without a part of it',
    madeOf('Qz', 'Qz', '@', '/', '?', '#', ':', '12', '=', '&'),
    (password) => {
      const result = read(`${scheme}://app:${password}@h/d`);
      if (result instanceof Error) expect(result.message).not.toMatch(/qz/i);
      else expect(result).toMatchObject({ host: 'h', database: 'd', credentials: { password } });
    },
  );

  test.each([
    [`"${scheme}://u:Qz@h/d"`, /quotes/],
    ['host=h user=u password=Qz', /name=value/],
    ['Data Source=h;Password=Qz', /name=value/],
    [`${scheme}://u@h/d?sslmode=require;password=Qz`, /sslmode/],
  ])('%s is refused with its cause', (url, cause) => {
    expect(String(read(url))).toMatch(cause);
    expect(String(read(url))).not.toContain('Qz');
  });

  test('a local host is recognised in capitals, and as an encoded folder', () => {
    expect(read(`${scheme}://u@LOCALHOST/d`)).toMatchObject({ tls: false });
    expect(read(`${scheme}://u@%2Fvar%2Frun/d`)).toMatchObject({ host: '/var/run', tls: false });
  });
});

describe('durations', () => {
  holds('any text is a whole number of seconds, or refused', madeOf(...'019smhd.- e'), (text) => {
    const seconds = valueOr(InvalidArgumentError, () => duration(text));
    if (typeof seconds === 'number') expect(Number.isSafeInteger(seconds) && seconds > 0).toBe(true);
  });

  holds('each unit is a multiple of the next', fc.integer({ min: 1, max: 1000 }), (days) => {
    const texts = [`${days}d`, `${days * 24}h`, `${days * 1440}m`, `${days * 86_400}s`];
    expect(new Set(texts.map(duration))).toEqual(new Set([days * 86_400]));
  });
});

describe('event patterns', () => {
  const operators = ['prefix', 'wildcard', 'cidr', 'numeric', 'exists', 'anything-but', 'equals-ignore-case'];
  const key = fc.constantFrom('a', '$or', 'constructor', 'toString', ...operators);
  const leaf = fc.constantFrom<unknown>('x', '*', '>', '10.0.0.0/8', '10.0.0.0/99', 1, true, null);
  const operand = fc.oneof(leaf, fc.array(leaf), fc.dictionary(key, leaf, { maxKeys: 1 }));
  const alternatives = fc.array(fc.oneof(leaf, fc.dictionary(key, operand, { minKeys: 1, maxKeys: 1 })));
  const pattern = fc.dictionary(fc.constantFrom('a', '$or'), alternatives);

  holds('any pattern gives an answer, or is refused', fc.tuple(pattern, leaf), ([given, a]) => {
    const answer = valueOr(ConfigurationError, () => matches(given, { a }));
    if (!(answer instanceof Error)) expect(answer).toBeTypeOf('boolean');
  });

  holds('a text matches itself, also as an escaped wildcard', anyText, (a) => {
    for (const one of [a, { prefix: a }, { wildcard: a.replace(/[*\\]/g, '\\$&') }])
      expect(matches({ a: [one] }, { a })).toBe(true);
  });

  const short = (...units: string[]) => fc.string({ unit: fc.constantFrom(...units), maxLength: 5 });
  holds(
    'a wildcard agrees with a regular expression',
    fc.tuple(short(...'ab*'), short(...'ab')),
    ([wildcard, a]) => {
      expect(matches({ a: [{ wildcard }] }, { a })).toBe(
        new RegExp(`^${wildcard.replaceAll('*', '.*')}$`).test(a),
      );
    },
  );

  test('many stars do not backtrack', () => {
    expect(matches({ a: [{ wildcard: `${'*a'.repeat(20)}*b` }] }, { a: 'a'.repeat(10_000) })).toBe(false);
  });
});

describe('SQL', () => {
  const sql = madeOf(
    ...["'", '"', '[', ']', '$$', '$1', "E'", '\\', '--', '/*', '*/', '\n', '\r', ';', ' ', '(', ')', ','],
    ...['commit ', 'rollback tran a ', 'savepoint a', 'set local ', 'set_config(', 'do ', 'select ', 'into '],
    ...['\nGO\n', '\n-- migrate:down\n', '\nCOPY a FROM stdin;\n'],
  );
  const harmless = sql.map((text) => text.replace(/[*/\r\n]/g, ''));
  const comments = fc
    .array(
      fc.oneof(
        harmless.map((text) => `/* ${text} /* nested */ ${text} */`),
        fc.tuple(harmless, fc.constantFrom('\n', '\r\n', '\r')).map(([text, end]) => `--x${text}${end}`),
      ),
      { maxLength: 3 },
    )
    .map((list) => list.join(' '));
  const literal = (text: string) => `'${text.replaceAll("'", "''")}'`;

  holds('any text is classified, and its parts lose nothing', sql, (text) => {
    for (const read of Object.values(readSql)) read(text);
    const parts = postgres.savepointParts(outlineOf(text)) ?? [{ text }];
    expect(text.endsWith(parts.map((part) => part.text).join(''))).toBe(true);
    for (const syntax of [psql, sqlcmd]) valueOr(ConfigurationError, () => stepsOf(text, syntax));
  });

  holds('a string reads back the same', sql, (text) => {
    expect([...tokens(literal(text))]).toMatchObject([{ kind: 'string', text }]);
  });

  holds('comments hide no command', comments, (before) => {
    expect(postgres.controlOf(outlineOf(`${before}COMMIT`))).toBe('commit');
    expect(postgres.savepointParts(outlineOf(`${before}SAVEPOINT a`))).toMatchObject([
      { savepoint: { name: 'a' } },
    ]);
    expect(settingChanges(outlineOf(`${before}SET role = a`))?.lasting).toEqual(['role']);
    expect(sqlServer.controlOf(`${before}COMMIT`)).toEqual({ control: 'commit', alone: true });
    expect(sqlServer.batchOf(`SELECT 1 AS [it's] ${before}SAVE TRAN a`).savepoint?.name).toBe('a');
  });

  holds('comments and strings fake none', fc.tuple(comments, sql), ([before, text]) => {
    const select = `${before}SELECT ${literal(text)}`;
    for (const read of [postgres.controlOf, postgres.savepointParts, settingChanges])
      expect(read(outlineOf(select))).toBeUndefined();
    expect(sqlServer.controlOf(select)).toBeUndefined();
    expect(postgres.mayOnlyRead(outlineOf(select))).toBe(true);
    expect(sqlServer.batchOf(select)).toEqual({
      writes: false,
      sets: false,
      locksSession: false,
      savepoint: undefined,
    });
    // The last line feed keeps a CRLF before it as it is.
    const script = `${select} \n`;
    for (const syntax of [psql, sqlcmd]) expect(stepsOf(script, syntax)).toMatchObject([{ sql: script }]);
  });

  test.each(['\n', '\r\n', '\r'])('GO ends a batch, with the line end %j', (end) => {
    const script = ['A', 'go', 'B /*', 'GO', '*/', ' GO 2 -- twice', 'GOTO c', 'GO'].join(end);
    const batches = stepsOf(script, sqlcmd).map(({ sql, line }) => `${line} ${sql.trim().split(/[\r\n]/)}`);
    expect(batches).toEqual(['1 A', '3 B /*,GO,*/', '3 B /*,GO,*/', '7 GOTO c']);
  });
});
