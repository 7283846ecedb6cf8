import { createHash } from 'node:crypto';
import { expect, it, vi } from 'vitest';
import { displayed } from '../../../../../cli/console/page/payload-text.ts';
import { operate } from '../../../../../shared/operations/operate.ts';
import {
  contains,
  isSearchable,
  trimmedSearch,
} from '../../../../../shared/operations/requests/search-text.ts';
import { daysAgo } from '../../../../support/engine/values.ts';
import { changedIds, erasing } from '../../changing/erase/world.ts';
import { generatedValues, senders } from './senders.ts';

const { db, ask, erase } = await erasing();
const SEED = 2027;
/** A digest of what `erase` selects for each line. A new spelling for `find` must not change it. */
const ERASED = 'a721c67f07b64c1f6c62fc3ea676f3f2167c5b2cb937ab875442035f01a44980';

const values = generatedValues(SEED, 20);
const messages = values
  .flatMap((value) => Object.values(senders).map((write) => ({ value, payload: write(value) })))
  .map((message, at) => ({ ...message, id: `00000000-0000-7000-8000-${String(at).padStart(12, '0')}` }));
/** Each line with a value, as the console shows it, and the messages that have it. */
const lines = Map.groupBy(
  messages.flatMap(({ id, payload }) =>
    displayed(payload)
      .split('\n')
      .filter((line) => !/^\s*[{}[\]],?$/.test(line))
      .map((line) => ({ id, line })),
  ),
  ({ line }) => line,
);

function store(): Promise<void> {
  const ended = { state: 2, processed_at_utc: daysAgo(0.1), source: 'shop' };
  return db.insertMany(
    'inbox',
    messages.map(({ id, payload }) => ({ ...ended, id, external_message_id: id, payload })),
  );
}

async function found(containing: string): Promise<string[]> {
  return (await ask({ command: 'find', containing, limit: 1000 })).messages.map(({ id }) => id);
}

it('finds a message by any line that the console shows of it, and all that erase would select', async () => {
  await store();
  expect(lines.size).toBeGreaterThan(100);
  for (const [line, shownIn] of lines) {
    const erasable = messages.filter(({ payload }) => contains(payload, trimmedSearch(line)));
    const expected = [...shownIn, ...erasable].map(({ id }) => id);
    expect(await found(line), line).toEqual(expect.arrayContaining(expected));
  }
});

it("finds every sender's copy by a line of one of them", async () => {
  await store();
  for (const value of values) {
    const copies = messages.filter((message) => message.value === value).map(({ id }) => id);
    // The first line is only a brace.
    const line = displayed(JSON.stringify(value)).split('\n')[1] ?? '';
    expect(await found(line), line).toEqual(expect.arrayContaining(copies));
  }
});

it('erase selects the recorded messages for each line', async () => {
  await store();
  const selections = createHash('sha256');
  for (const containing of lines.keys()) {
    const erasure = erase({ all: true, containing, dryRun: true });
    if (isSearchable(trimmedSearch(containing))) selections.update(`${changedIds(await erasure)}\n`);
    else await expect(erasure).rejects.toThrow('at least 3 characters');
  }
  expect(selections.digest('hex')).toBe(ERASED);
});

it('the statements and the log are the same for every text', async () => {
  await store();
  using scan = vi.spyOn(db.operations, 'scan');
  const logger = { info: vi.fn() };
  const traces = new Set<string>();
  const request = { command: 'find', since: '2020-01-01T00:00:00Z', limit: 1000, by: 'support' };
  for (const containing of [...lines.keys(), '7', '田']) {
    await operate(db.operations, { ...request, containing }, { logger });
    traces.add(JSON.stringify([scan.mock.calls.splice(0), logger.info.mock.calls.splice(0)]));
  }
  expect([...traces]).toEqual([expect.stringContaining('"containing":"[hidden]"')]);
});
