/** 0.7.0 shares nothing with another copy in its process. Each of the two must work as it does alone. */
import { createRequire } from 'node:module';
import { afterAll, expect, inject, test } from 'vitest';
import * as host from '../../shared/host/postgres.ts';
import * as lambda from '../../shared/lambda/postgres/index.ts';
import { type Copy, databaseForCopies, followUp, handleOne, inheritedBy } from '../support/copies.ts';

const db = await databaseForCopies();
afterAll(() => db.drop());

const release = inject('builds').find(({ version }) => version === '0.7.0');
const require = createRequire(`${release?.folder}/package.json`);
const earlier: Copy = { ...require('relaybox/postgres/lambda'), ...require('relaybox/postgres/host') };
const current: Copy = { ...lambda, ...host };

test.each([
  ['0.7.0', earlier, current],
  ['this release', current, earlier],
])("a handler of %s runs on the other copy's host, and calls the other copy", async (name, own, other) => {
  const add = (copy: Copy, type: string) =>
    copy.withTransaction(({ outbox }) => outbox.add(followUp(type)), { nested: 'join' });
  async function work(): Promise<void> {
    await add(own, `own in ${name}`);
    await add(other, `other in ${name}`);
  }
  await handleOne(own, work, other);
  expect(await inheritedBy(db.pool, `own in ${name}`)).toEqual([{ correlationId: 'request-1', hops: '1' }]);
  expect(await inheritedBy(db.pool, `other in ${name}`)).toEqual([{ correlationId: null, hops: null }]);
});
