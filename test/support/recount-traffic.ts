import { startingAt } from '../../shared/operations/traffic/bookmark.ts';
import type { TestRelaybox } from '../../shared/testing/index.ts';
import { Pager } from '../shared/operations/causes/pager.ts';
import { ofEngine } from './engine/box.ts';

/** Lets maintain count the traffic again, as if every inbox row had ended half a minute ago. */
export async function recountTraffic(box: TestRelaybox): Promise<void> {
  const pager = new Pager(box.url);
  await pager.cycles();
  await box.query(
    ofEngine({
      postgres: `DELETE FROM relaybox_traffic WHERE bookmark IS NULL;
        UPDATE inbox_messages SET processed_at_utc = now() - interval '30 seconds' WHERE processed_at_utc IS NOT NULL`,
      sqlserver: `DELETE FROM RelayboxTraffic WHERE Bookmark IS NULL;
        UPDATE InboxMessages SET ProcessedAtUtc = DATEADD(second, -30, SYSUTCDATETIME()) WHERE ProcessedAtUtc IS NOT NULL`,
    }),
  );
  // A test may fake `Date`.
  const anHourAgo = Math.floor(performance.timeOrigin) - 3_600_000;
  await box.query(
    ofEngine({
      postgres: 'UPDATE relaybox_traffic SET bookmark = $1',
      sqlserver: 'UPDATE RelayboxTraffic SET Bookmark = @p1',
    }),
    [JSON.stringify(startingAt(anHourAgo))],
  );
  await pager.cycles();
}
