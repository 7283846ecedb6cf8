import { Deadline } from '../../../shared/core/deadline.ts';
import { silent } from '../../../shared/core/telemetry.ts';
import { sqlServerInbox } from '../../../shared/engines/sqlserver/inbox/add.ts';
import { sqlServerOperations } from '../../../shared/engines/sqlserver/operations/operations.ts';
import { realClock } from '../../../shared/inbox/schedules/clock.ts';
import { scheduleLane } from '../../../shared/inbox/schedules/lane.ts';
import { handleDue } from '../../../shared/inbox/worker/handle-due.ts';
import { scheduleType } from '../../../shared/message/schedule.ts';
import { operate } from '../../../shared/operations/operate.ts';
import { inTransaction } from '../../../shared/transaction/in-transaction.ts';
import { type Check, limits, names } from './lab.ts';

const messageType = 'digest';
const keys = [...'abcdefgh'].map((jobKey) => ({ messageType, jobKey }));
const schedule = () => ({ next: (after: Date) => new Date((Math.floor(+after / 200) + 1) * 200) });

export const racingSchedules: Check = {
  title: 'Saves, get, moves and "Run now" race over the same schedules',
  expected:
    'No call fails or deadlocks, get finds every schedule, each key keeps one without an error, and no run starts twice.',
  otherwise:
    'Read xml_deadlock_report in the system_health session. A writer must lock the keys of a schedule and of its runs in one sorted loop, and `relaybox_inbox_get` must keep no lock.',
  async run(lab) {
    const inbox = sqlServerInbox();
    const { operations } = sqlServerOperations({ source: lab.database, leases: lab.outbox });
    const committed = (work) => inTransaction(lab.database, limits, work);
    const save = (some: typeof keys) =>
      committed((tx) =>
        inbox.add(
          tx,
          some.map((key) => ({ ...key, payload: {}, repeat: true })),
        ),
      );
    if (!(await save(keys)).every(({ added }) => added)) return false;

    const runs: string[] = [];
    let missing = 0;
    const lanes = [
      scheduleLane({ messageType, schedule }, { store: lab.inbox, clock: realClock, telemetry: silent }),
      { messageType, onFailedKey: 'skip', handler: ({ id }) => void runs.push(id) },
    ];
    const roles = [
      (worker: number) => save(worker % 8 === 0 ? keys : keys.toReversed()),
      async () => {
        const found = await committed((tx) => inbox.get(tx, keys));
        missing += found.filter((status) => status?.schedule === undefined).length;
      },
      () => handleDue({ store: lab.inbox, parallelism: 2, deadline: Deadline.in(30_000) }, lanes),
      () =>
        operate(operations, {
          command: 'requeue',
          all: true,
          now: true,
          messageType: scheduleType(messageType),
        }),
    ];
    const before = await lab.deadlocks();
    await lab.load(async (worker) => {
      await roles[worker % roles.length](worker);
      return 1;
    });

    const stored = await lab.rows(
      `SELECT [LastError] AS [error] FROM ${names.inbox} WHERE [MessageType] = @p1 AND [ProcessedAtUtc] IS NULL`,
      [scheduleType(messageType)],
    );
    const faults = lab.note('Faults', {
      deadlocks: (await lab.deadlocks()) - before,
      missing,
      surplusSchedules: stored.length - keys.length,
      errors: stored.filter(({ error }) => error !== null).length,
      repeatedRuns: runs.length - new Set(runs).size,
    });
    return lab.note('Runs', runs.length) > 0 && Object.values(faults).every((count) => count === 0);
  },
};
