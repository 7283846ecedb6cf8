import { Deadline } from '../../../shared/core/deadline.ts';
import { sqlServerOperations } from '../../../shared/engines/sqlserver/operations/operations.ts';
import { openBookmark, startingAt } from '../../../shared/operations/traffic/bookmark.ts';
import { countEnded } from '../../../shared/operations/traffic/count.ts';
import { traffic } from '../../../shared/operations/traffic/traffic.ts';
import { overTime } from '../../../shared/operations/wording/traffic.ts';
import { type Check, names } from './lab.ts';

const HOUR_MS = 3_600_000;

export const exactTraffic: Check = {
  title: 'Three cycles count the traffic at once',
  expected: 'Each message of both boxes is counted once, beside a producer that has not committed.',
  otherwise:
    'If a count is too high, check that `moveBookmark` returns no row to the cycle that lost. If a cycle waits, find the read in traffic-messages.ts that lacks READPAST.',
  async run(lab) {
    const [table] = await lab.rows('SELECT OBJECT_ID(@p1) AS [id]', [names.traffic]);
    if (!lab.note('The id of the table', table?.['id'])) return false;
    const { operations } = sqlServerOperations({ source: lab.database, leases: lab.outbox });
    const { now: start } = await operations.traffic.access();
    const { save } = await openBookmark(operations.traffic, start);
    await save(startingAt(start - HOUR_MS), []);
    const ended = {
      State: '2',
      ProcessedAtUtc: 'DATEADD(second, -60 - CONVERT(INT, n % 3000), SYSDATETIMEOFFSET())',
    };
    await lab.fill(names.outbox, { ...ended, Destination: "N'orders'" });
    await lab.fill(names.inbox, { ...ended, Source: "N'shop'", ExternalMessageId: 'n' });
    await lab.openProducer('open');

    const { now } = await operations.traffic.access();
    for (const box of ['outbox', 'inbox'] as const) {
      const counting = { box, now, retentionDays: 7, deadline: Deadline.in(HOUR_MS) };
      await Promise.all([1, 2, 3].map(() => countEnded(operations.traffic, counting)));
    }
    const { lanes } = await traffic(operations, {});
    const counts = lab.note(
      'Counted',
      lanes.map(({ points }) => overTime(points).processed),
    );
    return counts.length === 2 && counts.every((count) => count === lab.effort.rows);
  },
};
