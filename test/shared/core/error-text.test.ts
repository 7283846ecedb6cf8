import { expect, test } from 'vitest';
import { errorText } from '../../../shared/core/error-text.ts';
import { Rejected } from '../../../shared/index.ts';

test.each([
  'postgres://ada:hunter2@host/db',
  'postgres://ada:hun@ter2@host/db',
  'postgres://ada:hun/ter2@host/db',
  'https://hunter2@host/path',
  'PGPASSWORD=hunter2 psql',
  'password=hunter2',
  'pwd = hunter2;Server=x',
  "password='hunter2 with spaces' x",
  'passphrase: "hunter2',
  '{"password":"a\\"hunter2"}',
  '{\\"password\\":\\"hunter2\\"}',
  'token=hunter2',
  'AccountName=a;AccountKey=hunter2==;',
  'Cookie: a=1; session=hunter2',
  'eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiIxIn0.hunter2',
  '-----BEGIN RSA PRIVATE KEY-----\nhunter2\n-----END RSA PRIVATE KEY-----',
  'X-Api-Key: hunter2',
  'aws_secret_access_key = hunter2/K7MDENG',
  'SecretAccessKey: hunter2',
  'AWS_SESSION_TOKEN=hunter2',
  'authorization: Bearer hunter2hunter2',
  'authorization: refused password: hunter2',
  'sent with Basic hunter2hunter2==',
  'https://bucket/?X-Amz-Security-Token=hunter2&x=1',
])('a secret is not in the text of an error: %s', (message) => {
  expect(errorText(new Error(`before ${message}`))).toMatch(/^Error: before .*\*\*\*/);
  expect(errorText(new Error(message))).not.toContain('hunter2');
  expect(errorText(new Error(message))).not.toContain('ter2');
});

test.each([
  'Use a URL like postgres://user:password@host:5432/database',
  'Basic subscription has no exports',
  'The order failed basic validation.',
  'Basic Authentication is switched off',
  'the basic self-service plan',
  'connect ECONNREFUSED 127.0.0.1:5432',
  'password authentication failed for user "ada"',
  'queue https://sqs.eu-central-1.amazonaws.com/123/orders refused it; ask ada@example.org',
  'duplicate key value violates unique constraint "orders_pkey"',
])('text that is not a secret stays: %s', (message) => {
  expect(errorText(new Error(message))).toBe(`Error: ${message}`);
});

test.each([
  ['Basic', btoa('user:pass')],
  ['bAsIc', btoa('ada:hunter2')],
  // This is "r:)r)b" in base64, although it is spelled like a word.
  ['Basic', 'cjopcili'],
  ['Basic', 'sk_live_abcdefgh'],
  ['Basic', 'qwhzkvbnxmtrplsd'],
  ['Basic', 'correct-horse-battery-staple'],
  ['Bearer', 'subscription'],
  ['Authorization: Basic', 'subscription'],
])('a credential is masked after its scheme: %s %s', (scheme, credential) => {
  expect(errorText(new Error(`Refused ${scheme} ${credential}`))).toMatch(/^Error: Refused \S+ \*\*\*$/);
});

test.each([
  'Token 9944b09199c62bcf',
  'token secret',
  'ApiKey ada:hunter2',
  'Zoho-oauthtoken 1000.8cb99dxx.7e21',
  'SharedKey account:Zm9vYmFy==',
  'Negotiate YIIZ9gYGKw==',
  'Token token="9944b091"',
  'Digest username="ada", realm="a b", response="6629fae4"',
  'AWS4-HMAC-SHA256 Credential=a/20260101/s3, SignedHeaders=host;x-amz-date, Signature=fe5f80f7',
])('the whole of an Authorization header is masked, whatever its scheme: %s', (value) => {
  expect(errorText(`curl -H 'Authorization: ${value}' -v`)).toBe("curl -H 'Authorization: ***' -v");
});

test.each([
  ['Failed authorization: card declined by the bank', 'Failed authorization: *** declined by the bank'],
  ['Card authorization: declined insufficient_funds', 'Card authorization: *** insufficient_funds'],
  ['Authorization: failed (403)', 'Authorization: *** (403)'],
  ['-H Authorization:abc123 https://erp.example.com', '-H Authorization:*** https://erp.example.com'],
])('what is no credential stays after the first word: %s', (message, masked) => {
  expect(errorText(message)).toBe(masked);
});

test('an AggregateError shows its first inner errors and their causes', () => {
  const errors = [new Error('a', { cause: 'b' }), 'c', 'd', 'e'];
  expect(errorText(new AggregateError(errors, 'All failed'))).toBe(
    'AggregateError: All failed [Error: a ← b; c; d; 1 more]',
  );
});

test.each(['the card was declined', 'the card was declined\nAsk for another'])(
  'a short error leads its cause: %j',
  (message) => {
    const error = Object.assign(new Error(message, { cause: new Error('HTTP 402') }), {
      name: 'CardDeclined',
    });
    expect(errorText(error)).toBe(`CardDeclined: ${message} ← Error: HTTP 402`);
  },
);

test('a thrown object with a cycle gives its message, and nothing else', () => {
  const response = { message: 'card declined, password=hunter2', request: { body: '4111' } };
  Object.assign(response.request, { response });
  expect(errorText(response)).toBe('card declined, password=***');
  expect(errorText(response.request)).toBe('a value that cannot be described (object)');
});

test('a cause leads the statement that wraps it, and every message stays whole', () => {
  const cause = Object.assign(new Error('duplicate key'), { code: '23505' });
  const query = new Error('Failed query: insert into invoices\nparams: 4111', { cause });
  expect(errorText(new Error('Could not bill', { cause: query }))).toBe(
    'Error: Could not bill ← Error: duplicate key (23505) → Error: Failed query: insert into invoices\nparams: ***',
  );
});

test("a handler's own reason leads, unless it is so long that it would hide the cause", () => {
  expect(errorText(new Rejected('Unknown currency', { cause: 'XXX' }))).toBe('Unknown currency ← XXX');
  expect(errorText(new Rejected('select '.repeat(99), { cause: 'XXX' }))).toMatch(/^XXX → select/);
});

test.each(['x'.repeat(9_000), 'Cookie: session=hunter2', 'passphrase: "hunter2'])(
  'a cause that is huge, or masked to its end, does not hide its wrapper (%#)',
  (cause) => {
    const text = errorText(new Error('Could not bill', { cause }));
    expect(text).toMatch(/^Error: Could not bill ← /);
    expect(text).not.toContain('hunter2');
    const long = 'select '.repeat(99);
    expect(errorText(new Error(long, { cause }))).toContain(` → Error: ${long}`);
  },
);

test('an error that contains itself has a bounded text', () => {
  const error = new AggregateError([], 'x'.repeat(900_000));
  error.errors.push(error, error);
  error.cause = error;
  expect(errorText(error)).toHaveLength(4000);
});

test('a JSON error does not quote the text', async () => {
  const error = await new Response('{"card": x4111}').json().catch((thrown: unknown) => thrown);
  expect(String(error)).toContain('4111');
  expect(errorText(error)).toBe('SyntaxError: The text is not valid JSON');
});

test('the work it takes grows with the length of the text, not with its square', () => {
  // Quadratic work would take minutes here, and linear work takes milliseconds.
  const size = 200_000;
  for (const piece of [
    'a',
    'a1+.-',
    '://',
    '://a:',
    'password',
    'password="',
    "pwd='\\",
    'secret :',
    'bearer ',
    'AKIA',
    'eyJ-',
  ]) {
    const text = piece.repeat(size / piece.length);
    const began = process.cpuUsage();
    errorText(new Error(text));
    expect(process.cpuUsage(began).user / 1000, piece).toBeLessThan(2_000);
  }
});

test.each([
  [
    'Invalid `db.user.create()` invocation:\n\n{\n  data: {\n    email: "ada"\n  }\n}\n\nArgument `id` is missing.',
    '`id` is missing',
  ],
  [
    'Invalid `db.user.create()` invocation in\n/a.js:2:1\n\n  1 const { db } = x\n→ 2 db.user.create({\n      email: "ada"\n    })\n\nUnknown argument',
    'Unknown argument',
  ],
  [
    'Invalid `db.user.create()` invocation in\n/a.js:2:1\n\n  1 async () => {\n→ 2 db.user.create(\nUnique constraint failed',
    'Unique constraint failed',
  ],
  [
    'Invalid `db.user.create()` invocation:\n\n{\n  name: "ada → b"\n}\n\nUnknown argument',
    'Unknown argument',
  ],
  ["Cannot insert duplicate key in object 'dbo.Users'. The duplicate key value is (ada).", 'dbo.Users'],
  ["Conversion failed when converting the nvarchar value 'ada' to data type int.", 'to data type int'],
])('cuts the values from %j and keeps the explanation', (message, kept) => {
  expect(errorText(new Error(message))).not.toContain('ada');
  expect(errorText(new Error(message))).toContain(kept);
});
