import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeEach, expect, inject, test } from 'vitest';
import { testRelaybox } from '../../shared/testing/index.ts';
import { cli } from '../support/cli.ts';
import { extract } from '../support/guides.ts';

const box = await testRelaybox({ url: inject('postgresUrl') });
afterAll(() => box.close());
beforeEach(() => box.reset());

const load = async () => (await import(`${extract('handle-once')}/follow-up.ts`)).handler;
const deliver = async (source: string) => box.deliver(await load(), 'order.placed', {}, { source, id: '1' });
const addedIds = async () => (await box.added()).map(({ id }) => id);

test("the guide's follow-up keeps its id when the database has forgotten the first run", async () => {
  await deliver('shop');
  const [first] = await addedIds();
  await box.reset();
  await deliver('shop');
  expect(await addedIds()).toEqual([first]);
});

test('two sources with the same id get a follow-up each', async () => {
  await deliver('shop');
  await deliver('partner');
  expect(await addedIds()).toHaveLength(2);
});

test('a second consumer that uses its own name adds its own follow-up', async () => {
  const file = `${extract('handle-once')}/follow-up.ts`;
  const renamed = readFileSync(file, 'utf8').replace('billing/', 'tax/');
  writeFileSync(file, renamed.replace('inboxHandler({', "inboxHandler({ consumer: 'tax',"));
  await deliver('shop');
  await box.deliver((await import(file)).handler, 'order.placed', {}, { source: 'shop', id: '1' });
  expect(await addedIds()).toHaveLength(2);
});

test("an operator's replay sends a correction", async () => {
  await deliver('shop');
  await cli([
    'replay',
    '--all',
    '--type',
    'order.placed',
    '--reason',
    'wrong tax',
    '--yes',
    '--url',
    box.url,
  ]);
  await box.runUntilIdle({ handlers: [await load()] });
  expect(await addedIds()).toHaveLength(2);
});
