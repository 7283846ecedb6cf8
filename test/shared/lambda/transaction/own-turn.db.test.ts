import { setImmediate } from 'node:timers/promises';
import type { StandardSchemaV1 } from '@standard-schema/spec';
import * as v from 'valibot';
import { describe, expect, it } from 'vitest';
import { withTransactionFor } from '../../../../shared/lambda/functions/with-transaction.ts';
import type { BoundBoxes } from '../../../../shared/lambda/transaction/tools.ts';
import type { Catalogue } from '../../../../shared/message/catalogue.ts';
import { lambdaEngine } from '../../../support/engine/lambda.ts';
import { receivingFunctions } from '../../../support/engine/receiving.ts';

const { db, settings } = await receivingFunctions();
const withTransaction = withTransactionFor(lambdaEngine);
const NAMES = ['ann', 'bob', 'cy'];

const mailWith = (schema: StandardSchemaV1): Catalogue => ({
  mail: { schema, partitionKey: ({ to }) => to },
});
const catalogues = {
  'no schema': undefined,
  'a schema': mailWith(v.object({ to: v.string() })),
  'an async schema': mailWith(
    v.objectAsync({
      to: v.pipeAsync(
        v.string(),
        v.checkAsync(async (to) => NAMES.includes(to)),
      ),
    }),
  ),
};

describe.each([
  ['outbox', () => ({ destination: 'mails' })],
  ['inbox', () => ({ source: 'app', id: crypto.randomUUID() })],
] as const)('%s.add', (box, fields) => {
  const mail = (payload: object) => ({ ...fields(), messageType: 'mail', payload });
  const add = (boxes: BoundBoxes, given: unknown) => boxes[box].add(given as never);
  const stored = async () =>
    (await db.rows(box)).map((row) => [JSON.parse(row.payload).to, row.partition_key]);

  describe.each(Object.entries(catalogues))('with %s', (_, messages) => {
    const expected = NAMES.map((to) => [to, messages ? to : null]);

    it('takes a payload as it is at the call', async () => {
      const payload = { to: '' };
      await withTransaction(
        (boxes) => Promise.all(NAMES.map((to) => add(boxes, mail(Object.assign(payload, { to }))))),
        { settings, messages },
      );
      expect((await stored()).sort()).toEqual(expected);
    });

    it('takes a list as it is at the call', async () => {
      const buffer = NAMES.map((to) => mail({ to }));
      await withTransaction(
        (boxes) => {
          const adding = add(boxes, buffer);
          for (const { payload } of buffer.splice(0)) Object.assign(payload, { to: null });
          return adding;
        },
        { settings, messages },
      );
      expect((await stored()).sort()).toEqual(expected);
    });
  });

  it("reports the first invalid message by its schema, although a later one's key throws", async () => {
    const list = [mail({ to: 'ann' }), mail({ to: 'eve' }), { ...mail({}), payload: null }];
    const options = { settings, messages: catalogues['an async schema'] };
    await expect(withTransaction((boxes) => add(boxes, list), options)).rejects.toThrow(
      /payload\.to.*message 2 of 3/,
    );
  });

  it('stores what an async schema changes in place, for every message of a list', async () => {
    const validate = async (value) => {
      value.to = value.to.trim();
      return { value };
    };
    const messages = mailWith({ '~standard': { version: 1, vendor: 'own', validate } });
    const list = NAMES.map((to) => mail({ to: ` ${to} ` }));
    await withTransaction(
      (boxes) => {
        const adding = add(boxes, list);
        Object.assign(list[2].payload, { to: 'changed by the caller' });
        return adding;
      },
      { settings, messages },
    );
    // The message that the caller changed keeps the key that it had at the call.
    expect((await stored()).flat().sort()).toEqual([' cy ', 'ann', 'ann', 'bob', 'bob', 'cy']);
  });

  it('runs an async schema on one message of a list at a time', async () => {
    let [running, most] = [0, 0];
    const lookUp = async () => {
      most = Math.max(most, ++running);
      await setImmediate();
      running--;
      return true;
    };
    const list = NAMES.map((to) => mail({ to }));
    const messages = mailWith(v.customAsync(lookUp));
    await withTransaction((boxes) => add(boxes, list), { settings, messages });
    expect(most).toBe(1);
  });

  it('is not overtaken by a rollback while its schema is still at work', async () => {
    const verdict = Promise.withResolvers<boolean>();
    const messages = mailWith(v.customAsync(() => verdict.promise));
    await withTransaction(
      async ({ tx, ...boxes }) => {
        await tx.query('BEGIN TRANSACTION');
        const sent = [add(boxes, mail({ to: 'ann' })), tx.query('ROLLBACK')];
        setTimeout(verdict.resolve, 50, true);
        await Promise.all(sent);
      },
      { settings, messages },
    );
    expect(await stored()).toEqual([]);
  });
});
