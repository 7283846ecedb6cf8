/** A schedule, whose time has come if its handler takes part. Its runs have a key of their own, so most of these lock two. */
import { jobSource } from '../../../shared/message/job-key.ts';
import { scheduleHeaders, scheduleType } from '../../../shared/message/schedule.ts';
import { daysAgo, secondsFromNow } from '../../support/engine/values.ts';
import type { Instance } from '../instance.ts';
import { type Given, idOf } from '../rows.ts';
import { discard, inInbox, invokes, type Operation, retryNow } from './operation.ts';

const messageType = 'recurring';
const name = 'schedule';
const times = [new Date('2020-01-01'), new Date('2100-01-01')];
const schedule = () => ({ next: (after: Date) => times.find((time) => time > after) });
const { worker, run } = invokes(messageType, { schedule });

function plannedFor(time: Date, columns: Given['columns']): Given {
  const type = scheduleType(messageType);
  const headers = { [scheduleHeaders.scheduledAt]: time.toISOString() };
  const stored = { source: jobSource(type), external_message_id: idOf(name), headers };
  return inInbox(name, 'tenant', { type, columns: { ...stored, ...columns } });
}

const due = plannedFor(times[0], { created_at_utc: daysAgo(2) });
const waiting = plannedFor(times[1], { next_attempt_at_utc: secondsFromNow(7_200) });
const keyOf = ({ consumer }: Instance) => ({ consumer, messageType, jobKey: 'tenant' });
const shared = { touches: ['inbox schedule'], given: [waiting], worker } as const;

export const scheduleOperations: readonly Operation[] = [
  { ...shared, name: 'a handler that moves a schedule on and runs its job', given: [due], run },
  {
    ...shared,
    name: 'save of a schedule',
    run: (it) =>
      it.transaction(({ inbox }) => inbox.add({ ...keyOf(it), payload: { version: 1 }, repeat: true })),
  },
  {
    ...shared,
    name: 'cancel of a schedule by its key',
    run: (it) => it.transaction(({ inbox }) => inbox.cancel(keyOf(it))),
  },
  {
    ...shared,
    name: 'cancel of a schedule by its id',
    run: (it) => it.transaction(({ inbox }) => inbox.cancel({ id: idOf(name), consumer: it.consumer })),
  },
  { ...shared, name: 'discard of a schedule', run: (it) => discard(it, [waiting]) },
  {
    ...shared,
    name: 'requeue --now of a schedule',
    // The run must wait. If it ran at once, a cancel that had only begun would come too late, unlike in any serial order.
    prepare: ({ db, consumer }) =>
      db.inbox.throttle({ consumer, messageType }, { seconds: 7_200, reason: '' }),
    run: (it) => retryNow(it, name),
  },
];
