import { expect, test } from 'vitest';
import { claimRequest, inboxRow } from '../../../../support/inbox-rows.ts';
import { warmFunction } from './warm-function.ts';

test('the largest batches of a few keys can be claimed', async () => {
  const { analyse, database, inbox } = await warmFunction();
  const request = claimRequest({ limit: 30_000, perKey: 10_000, maxBytes: 1_000_000 });
  await analyse();
  await inbox.ingest(['0', '1', '2'].map((partitionKey) => inboxRow({ partitionKey })));
  await inbox.release((await inbox.claim(request)).messages);
  await database.query(`
    INSERT INTO public.inbox_messages (id, source, external_message_id, message_type, payload, created_at_utc, state, partition_key)
    SELECT gen_random_uuid(), 'shop', n, 'order.placed', '1', now(), 0, n % 3 FROM generate_series(1, 30000) n`);
  expect((await inbox.claim(request)).messages.length).toBe(30_000);
});

test("the application's triggers do not inherit the planner settings of those plans", async () => {
  const { database, add, work } = await warmFunction();
  await database.query(`
    CREATE TABLE public.seen (scans text, plans text);
    CREATE FUNCTION public.note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
      INSERT INTO public.seen VALUES (current_setting('enable_seqscan'), current_setting('plan_cache_mode'));
      RETURN NULL;
    END $$;
    CREATE TRIGGER note AFTER UPDATE ON public.inbox_messages EXECUTE FUNCTION public.note()`);

  await add(1).then(work);

  const { rows } = await database.query('SELECT DISTINCT * FROM public.seen');
  expect(rows).toEqual([{ scans: 'on', plans: 'auto' }]);
});
