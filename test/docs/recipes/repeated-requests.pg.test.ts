import { afterAll, beforeEach, expect, inject, test } from 'vitest';
import { withTransaction } from '../../../shared/lambda/postgres/index.ts';
import { testRelaybox } from '../../../shared/testing/index.ts';
import { blockOf, moduleOf } from '../../support/recipes.ts';

const box = await testRelaybox({
  url: inject('postgresUrl'),
  migrations: [blockOf('repeated-requests', 'sql'), 'CREATE TABLE orders (id serial)'],
});
afterAll(() => box.close());
beforeEach(() => box.query('TRUNCATE requests, orders RESTART IDENTITY'));

async function post(given: object, afterOrder = () => {}, statusCode = 201) {
  const { once } = await moduleOf('repeated-requests', 'functions/once.ts');
  const request = { caller: 'a', key: 'k', path: '/orders', body: '{}', ...given };
  async function placeOrder({ tx }) {
    const { rows } = await tx.query('INSERT INTO orders DEFAULT VALUES RETURNING id');
    afterOrder();
    return { statusCode, body: String(rows[0].id) };
  }
  return withTransaction((tools) => once(tools, request, () => placeOrder(tools)), {
    context: box.context(),
  });
}

test('concurrent repeats place one order, and all get its answer', async () => {
  const answers = await Promise.all(Array.from({ length: 8 }, () => post({})));
  expect(answers).toEqual(Array(8).fill({ statusCode: 201, body: '1' }));
  expect(await box.query('SELECT id FROM orders')).toEqual([{ id: 1 }]);
});

test('a key belongs to one caller and one request', async () => {
  await post({});
  expect(await post({ body: '{"more":1}' })).toMatchObject({ statusCode: 422 });
  expect(await post({ key: '' })).toMatchObject({ statusCode: 400 });
  expect(await post({ caller: 'b' })).toEqual({ statusCode: 201, body: '2' });
});

test('the repeat of a request that threw does the work', async () => {
  await expect(post({}, () => expect.fail('broken'))).rejects.toThrow('broken');
  expect(await post({})).toMatchObject({ statusCode: 201 });
  expect(await box.query('SELECT id FROM orders')).toHaveLength(1);
});

test('a 400 is repeated, and a 500 is rolled back with its key', async () => {
  await expect(post({}, undefined, 500)).rejects.toMatchObject({ name: 'WrongReturn' });
  const refusal = await post({}, undefined, 400);
  expect(refusal).toMatchObject({ statusCode: 400 });
  expect(await post({})).toEqual(refusal);
  expect(await box.query('SELECT id FROM orders')).toHaveLength(1);
});
