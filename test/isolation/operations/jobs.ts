/** A job that waits for its time. It has no key and is not due, so it meets only what names its id or reads its type. */
import type { NewInboxMessage } from '../../../shared/message/inbox-message.ts';
import { daysAgo, secondsFromNow } from '../../support/engine/values.ts';
import type { Instance } from '../instance.ts';
import { note } from './inbox.ts';
import { discard, inInbox, invokes, type Operation } from './operation.ts';

const type = 'timed';
const waiting = inInbox('job', undefined, { type, columns: { next_attempt_at_utc: secondsFromNow(7_200) } });
const due = inInbox('due job', undefined, {
  type,
  columns: { created_at_utc: daysAgo(2), next_attempt_at_utc: daysAgo(1) },
});

function job({ consumer }: Instance, id = 'job', version = 0): NewInboxMessage {
  return { ...note(id), consumer, messageType: type, payload: { version }, delaySeconds: 7_200 };
}

export const jobOperations: readonly Operation[] = [
  {
    name: 'cancel of a waiting job and a due one',
    touches: ['inbox waiting job', 'inbox due job'],
    given: [waiting],
    application: true,
    run: (it) =>
      it.transaction(async ({ inbox }) => [
        await inbox.cancel(job(it)),
        await inbox.cancel(job(it, due.name)),
      ]),
  },
  {
    name: 'move of a waiting job',
    touches: ['inbox waiting job'],
    given: [waiting],
    run: (it) =>
      it.transaction(async ({ inbox }) => [await inbox.cancel(job(it)), await inbox.add(job(it, 'job', 1))]),
  },
  {
    name: 'inbox.add of a waiting job',
    touches: ['inbox waiting job'],
    run: (it) => it.transaction(({ inbox }) => inbox.add(job(it))),
  },
  {
    name: 'discard of a waiting job',
    touches: ['inbox waiting job'],
    given: [waiting],
    run: (it) => discard(it, [waiting]),
  },
  { name: 'a handler of a due job', touches: ['inbox due job'], given: [due], ...invokes(type, {}) },
];
