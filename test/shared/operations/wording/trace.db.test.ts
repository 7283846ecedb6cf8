import { afterAll, expect, it } from 'vitest';
import { notes, summary } from '../../../../shared/operations/wording/trace.ts';
import { engine } from '../../../support/engine/engine.ts';
import { operatingOn } from '../../../support/engine/operations.ts';
import { daysAgo } from '../../../support/engine/values.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
const { ask, row } = operatingOn(db);

async function textOf(id) {
  const trace = await ask({ command: 'trace', id });
  return [summary(trace, false), ...notes(trace)].join(' ');
}

it('a trace says that a message has left the service, until each published one has an inbox row', async () => {
  const done = { correlation_id: 'pay-7', state: 2, processed_at_utc: daysAgo(0) };
  for (const id of [await row(done), await row(done)]) {
    for (const traced of ['pay-7', id])
      expect(await textOf(traced)).toMatch(/held up here\..*another schema or database/);
    await db.insert('inbox', { ...done, external_message_id: id });
  }
  expect(await textOf('pay-7')).toMatch(/Nothing is held up\.$/);
});
