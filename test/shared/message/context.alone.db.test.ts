import { AsyncLocalStorage } from 'node:async_hooks';
import { context, trace } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { TracerProvider } from '@opentelemetry/sdk-trace';
import { afterEach, expect, test } from 'vitest';
import { Deadline } from '../../../shared/core/deadline.ts';
import { timeLimit, untilDeadline } from '../../../shared/core/time-limit.ts';
import { inboxHandlerFor } from '../../../shared/lambda/functions/inbox-handler.ts';
import { withTransactionFor } from '../../../shared/lambda/functions/with-transaction.ts';
import { withMessageContext } from '../../../shared/message/context.ts';
import { TransactionScope } from '../../../shared/transaction/scope.ts';
import { lambdaEngine } from '../../support/engine/lambda.ts';
import { receivingFunctions } from '../../support/engine/receiving.ts';
import { inboxRow } from '../../support/inbox-rows.ts';
import { limiter, meeting } from '../../support/limiter.ts';

const { db, settings } = await receivingFunctions();
const inNewChain = AsyncLocalStorage.snapshot();
const NUMBERS = [1, 2, 3, 4];
const traceparentOf = (n: number) => `00-${String(n).repeat(32)}-${String(n).repeat(16)}-01`;
afterEach(() => {
  for (const api of [trace, context]) api.disable();
});

const adds = {
  outbox: ({ outbox }, id: string) =>
    outbox.add({ destination: 'd', messageType: 'next', payload: Number(id) }),
  inbox: ({ inbox }, id: string) =>
    inbox.add({ source: 'me', id: `after ${id}`, messageType: 'next', payload: Number(id) }),
};

/** Handles four messages side by side, and returns the rows that they added, in the order of their causes. */
async function followUps(box: keyof typeof adds, handle: (id: string, tools) => Promise<unknown>) {
  const rows = NUMBERS.map((n) => {
    const headers = { traceparent: traceparentOf(n), 'relaybox-hops': String(n) };
    return inboxRow({ externalMessageId: String(n), correlationId: `chain ${n}`, headers });
  });
  await db.inbox.ingest(rows);
  const allOpen = meeting(4);
  await inboxHandlerFor(lambdaEngine)({ messageType: 'order.placed', settings }, async ({ id }, tools) => {
    await allOpen();
    await handle(id, tools);
  })({});
  const added = (await db.rows(box)).filter((row) => row.message_type === 'next');
  return added
    .sort((a, b) => Number(a.payload) - Number(b.payload))
    .map(({ correlation_id, headers }) => ({
      correlationId: correlation_id,
      ...(typeof headers === 'string' ? JSON.parse(headers) : headers),
    }));
}

const own = NUMBERS.map((n) => ({
  correlationId: `chain ${n}`,
  traceparent: traceparentOf(n),
  'relaybox-hops': String(n + 1),
}));

test.each(['outbox', 'inbox'] as const)(
  "behind a limiter, a handler's %s passes on its own message's correlation id, trace and hops",
  async (box) => {
    const limit = limiter();
    expect(await followUps(box, (id, tools) => limit(() => adds[box](tools, id)))).toEqual(own);
  },
);

test('so do the tools of a separate transaction that the handler has opened', async () => {
  const limit = limiter();
  const handle = (id: string) =>
    withTransactionFor(lambdaEngine)((tools) => limit(() => adds.outbox(tools, id)), {
      settings,
      nested: 'separate',
    });
  expect(await followUps('outbox', handle)).toEqual(own);
});

test("behind a limiter, the span of an add is in its own handler's trace", async () => {
  trace.setGlobalTracerProvider(new TracerProvider());
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
  const [limit, traces] = [limiter(), new Map<string, string | undefined>()];
  const added = await followUps('outbox', (id, tools) => {
    traces.set(id, trace.getActiveSpan()?.spanContext().traceId);
    return limit(() => adds.outbox(tools, id));
  });
  expect(new Set(traces.values()).size).toBe(4);
  expect(added.map(({ traceparent }) => traceparent.split('-')[1])).toEqual(
    NUMBERS.map((n) => traces.get(String(n))),
  );
});

test.each(['outbox', 'inbox'] as const)("in no message's context, the %s starts a new chain", async (box) => {
  const added = await followUps(box, (id, tools) => inNewChain(() => adds[box](tools, id)));
  expect(added).toEqual(NUMBERS.map(() => ({ correlationId: null })));
});

test("a statement does not get the deadline of another message's invocation", async () => {
  const handling = <Result>(ms: number, work: () => Result) =>
    untilDeadline(Deadline.in(ms), () => withMessageContext({ headers: {} }, work));
  const transaction = await db.inbox.begin({ idleMs: 30_000, lockMs: 30_000, statementMs: 30_000 });
  const scope = await handling(900_000, () => new TransactionScope(() => transaction));
  const limitMs = await handling(-1, () => scope.use(() => timeLimit(5_000)));
  await transaction.rollback();
  expect(limitMs).toBe(5_000);
});
