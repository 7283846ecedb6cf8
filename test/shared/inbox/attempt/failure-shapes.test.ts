import { Kysely, PostgresDialect, sql } from 'kysely';
import { defer } from 'rxjs';
import { expect, test } from 'vitest';
import { failureShape, unstartedShape } from '../../../../shared/inbox/attempt/failure-shapes.ts';

test.each([
  [
    "a list with { status: 'deadletter' }",
    [
      { id: 'a', status: 'completed' },
      { id: 'b', status: 'deadletter' },
    ],
  ],
  ["{ status: 'failed' }", { status: 'failed', reason: 'private' }],
  [
    "a list with ['fail', …]",
    [
      ['success', 1, {}],
      ['fail', 'private', {}],
    ],
  ],
  ['a list with { batchItemFailures }', [{ batchItemFailures: [{ itemIdentifier: 'a' }] }]],
  ['a list with a statusCode of 400 or more', [{ statusCode: 200 }, { statusCode: 502 }]],
  ["a list with { status: 'rejected' }", [7, { status: 'rejected', reason: 'private' }]],
  ['a list with a list with an error', [[1], [new Error('private')]]],
  ['a list with a promise that it did not await', [Promise.resolve()]],
  ['{ ok: false }', new Response(null, { status: 500 })],
  ['{ success: false }', { success: false, orderId: 1 }],
  ['{ error }', { data: null, error: { message: 'private' } }],
  ['{ error }', { data: null, error: { name: 'rate_limit_exceeded' }, headers: {} }],
  ['a list with { error }', [{ data: null, error: { code: '23505' }, count: null, status: 409 }]],
  ['{ error }', { orderId: 1, error: new Error('private') }],
])('%s looks like a failure', (shape, value) => {
  expect(failureShape(value)).toBe(shape);
});

const circular: unknown[] = [];
circular.push(circular);

test.each([
  ['false', false],
  ['completed jobs', [{ id: 'a', status: 'completed' }]],
  ['a response of 200', new Response()],
  ['a result without an error', { data: [1], error: null }],
  ["a client's result without an error", { data: { id: 'a' }, error: null, headers: {} }],
  ['an empty list of errors', { imported: 3, error: [] }],
  ['a row with a stored error', { id: 1, amount: 5, error: { code: 'declined' } }],
  ['the rows of failed payments', [{ id: 1, amount: 5, status: 'failed', error: 'declined' }]],
  ["a driver's result", { rowCount: 1, rows: [{ id: 1, status: 'failed' }] }],
  ['words', ['fail', 'pass', 'skip']],
  ['an object without a prototype', Object.create(null)],
  ['an entity whose getter throws', Object.defineProperty({}, 'error', { get: () => JSON.parse('') })],
  ['a list that holds itself', circular],
])('%s does not', (_, value) => {
  expect(failureShape(value)).toBeUndefined();
  expect(unstartedShape(value)).toBeUndefined();
});

const db = new Kysely<{ sent: { id: string } }>({ dialect: new PostgresDialect({ pool: {} as never }) });
const insert = db.insertInto('sent').values({ id: 'a' });

test.each([
  ['a function', () => undefined],
  ['an Observable', defer(async () => undefined)],
  ['a query builder', insert],
  ['a query builder', sql`SELECT 1`],
  ['a list with a query builder', [insert]],
])('%s is work that has not started', (shape, value) => {
  expect(unstartedShape(value)).toBe(shape);
});

test('a row whose columns have the names of those methods is not, nor is a value that cannot be read', () => {
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  for (const value of [{ subscribe: true, pipe: 'a', execute: true, compile: true }, proxy])
    expect(unstartedShape(value)).toBeUndefined();
});
