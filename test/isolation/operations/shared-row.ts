/**
 * The application has a row of its own, which its requests and its handlers both write, before or after their adds.
 * Most handlers here add to another key than the requests do, so only a lock that Relaybox adds can close a circle.
 */
import { Rejected } from '../../../shared/core/errors.ts';
import type { BoundInbox } from '../../../shared/lambda/transaction/tools.ts';
import type { NewInboxMessage } from '../../../shared/message/inbox-message.ts';
import { engine } from '../../support/engine/engine.ts';
import type { TestTx } from '../../support/engine/test-engine.ts';
import type { Handler } from '../instance.ts';
import { note, to } from './inbox.ts';
import { inInbox, invokes, type Operation } from './operation.ts';

type Work = (tools: { readonly tx: TestTx; readonly inbox: BoundInbox }) => Promise<unknown>;
type Order = 'before' | 'after';

const WRITE = {
  postgres: 'UPDATE orders SET version = version + 1',
  sqlserver: 'UPDATE dbo.Orders SET [Version] = [Version] + 1',
}[engine.name];

/** Writes the row before or after it adds. Each list is one call. */
function writesRow(order: Order, ...calls: (readonly NewInboxMessage[])[]): Work {
  return async ({ tx, inbox }) => {
    if (order === 'before') await tx.query(WRITE, []);
    for (const messages of calls) await inbox.add(messages);
    if (order === 'after') await tx.query(WRITE, []);
  };
}

/** The two orders would deadlock in any application, so these requests meet the handlers, but not each other. */
function request(order: Order): Operation {
  return {
    name: `a request that writes the shared row ${order} it adds to key a`,
    touches: [`row ${order} an add`],
    application: true,
    run: (it) => it.transaction(writesRow(order, to(it, [note(`changed ${order}`, 'a')]))),
  };
}

/** Handles `count` messages of key a. The work adds to a key that has the type's name. */
function handler(
  name: string,
  type: string,
  order: Order,
  of: (work: Work) => Handler,
  count = 1,
): Operation {
  return {
    name: `${name} of key a that writes the shared row ${order} it adds`,
    touches: ['row before an add', 'row after an add'],
    given: Array.from({ length: count }, (_, place) => inInbox(`${type} ${place}`, 'a', { type })),
    ...invokes(type, of(writesRow(order, [note(`mail of ${type}`, type)]))),
  };
}

/** Its second add locks key a, so it only meets the request that takes the row and the key in the same order. */
function continuing(order: Order): Operation {
  const type = `continued ${order}`;
  return {
    name: `a handler of key a that writes the shared row ${order} it adds to another key and then to its own`,
    touches: [`row ${order} an add`],
    given: [inInbox(type, 'a', { type })],
    ...invokes(type, {
      handle: writesRow(order, [note(`mail of ${type}`, type)], [note(`rest of ${type}`, 'a')]),
    }),
  };
}

export const sharedRowOperations: readonly Operation[] = [
  handler('a handler', 'early', 'before', (handle) => ({ handle })),
  handler('a handler', 'late', 'after', (handle) => ({ handle })),
  handler('a batch handler', 'bulk', 'after', (handle) => ({ handle, batched: true }), 2),
  handler('an onFailed', 'refused', 'after', (work) => ({
    handle: () => Promise.reject(new Rejected('Never')),
    onFailed: (_, tools) => work(tools),
    onFailedKey: 'skip',
  })),
  continuing('before'),
  continuing('after'),
  request('before'),
  request('after'),
];
