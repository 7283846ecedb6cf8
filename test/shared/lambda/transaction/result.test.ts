import { runInNewContext } from 'node:vm';
import { Kysely, PostgresDialect, sql } from 'kysely';
import { defer } from 'rxjs';
import { expect, test } from 'vitest';
import { unrunProducerResult, wrongHandlerResult } from '../../../../shared/lambda/transaction/result.ts';

test.each([
  ['an error', runInNewContext('new TypeError("of another realm")')],
  ['a list with a list with an error', [[1], [new Error('private')]]],
  ['a list with a rejection of allSettled', await Promise.allSettled([1, Promise.reject('private')])],
  ['a rejection of allSettled', { index: 1, reason: new Error(), status: 'rejected' }],
  ['the status 503', Object.create({ statusCode: '503' })],
  ['batchItemFailures', { batchItemFailures: [{ itemIdentifier: 'a' }] }],
  ['a list with the status 502', [{ statusCode: 200 }, { statusCode: 502 }]],
  ['the status 404', new Response(null, { status: 404 })],
  ['{ ok: false }', { ok: false }],
  ['{ success: false }', { success: false, orderId: 1 }],
  ['{ error }', { error: 'private' }],
  ['{ error }', { data: null, error: { name: 'private' }, headers: {} }],
  ['a function', () => undefined],
])('a handler must not return %s', (name, value) => {
  expect(wrongHandlerResult(value)?.message).toContain(`returned ${name}, so`);
  expect(wrongHandlerResult(value)?.message).not.toContain('private');
  expect(unrunProducerResult(value)).toBeUndefined();
});

const db = new Kysely<{ sent: { id: string } }>({ dialect: new PostgresDialect({ pool: {} as never }) });
const insert = db.insertInto('sent').values({ id: 'a' });

test.each([
  ['an Observable', defer(async () => undefined)],
  ['a generator', (async function* () {})()],
  ['a query builder', insert],
  ['a query builder', sql`SELECT 1`],
  ['a list with a query builder', [1, insert]],
  ['a list with a promise', [Promise.resolve()]],
])('%s is work that has not run', (name, value) => {
  for (const check of [wrongHandlerResult, unrunProducerResult])
    expect(check(value)?.message).toContain(`returned ${name}`);
});

const circular: unknown[] = [];
circular.push(circular);
const { proxy, revoke } = Proxy.revocable({}, {});
revoke();

test.each<[string, () => unknown]>([
  ['a business code', () => ({ statusCode: '1000' })],
  ['a business code that is a number', () => [{ statusCode: 600 }, { statusCode: 1000 }]],
  ['false', () => false],
  ['a redirect', () => Response.redirect('https://example.com/')],
  ["a client's result without an error", () => ({ data: { id: 'a' }, error: null })],
  ['an empty list of errors', () => ({ imported: 3, error: [] })],
  ['an empty list of failures', () => ({ batchItemFailures: [] })],
  ['a row with an id', () => [{ id: 1, success: false, statusCode: 500, error: { code: 'declined' } }]],
  ['a row without one', () => [{ order_id: 'A', status: 'rejected', reason: 'late', error: 'timed out' }]],
  ["a driver's result", () => ({ rowCount: 1, rows: [{ success: false }] })],
  ['a row whose columns are named like methods', () => ({ subscribe: true, pipe: 'a', execute: true })],
  ['an object without a prototype', () => Object.create(null)],
  ['an entity whose getter throws', () => Object.defineProperty({}, 'error', { get: () => JSON.parse('') })],
  ['a list that holds itself', () => circular],
  ['a value that cannot be read', () => [proxy]],
])('%s is no failure', (_, value) => {
  expect(wrongHandlerResult(value())).toBeUndefined();
});
