/** A real request could not end between two looks on every machine, so the statements here are stand-ins. */
import { expect, test } from 'vitest';
import { release } from '../../../../shared/inbox/store/settle.ts';

const [free, saved] = ['free', 'saved'].map((name) => ({
  rowId: name,
  partitionKey: name,
  consumer: '',
  source: 'relaybox-job:relaybox.schedule:digest',
  messageType: 'relaybox.schedule:digest',
}));

test('a release writes the free schedules at once, and one that a short request saves just after it', async () => {
  const written = [];
  let looks = 0;
  const statements = {
    lockedKeys: async () => (++looks < 3 ? [saved] : []),
    releasing: (messages) => messages,
    async writeUnderKeys(_, messages) {
      written.push(messages);
      return { rows: messages.map(({ rowId }) => ({ id: rowId })), nextTypes: [] };
    },
  };
  expect(await release(statements, [saved, free])).toMatchObject({ settled: ['free', 'saved'], lost: [] });
  expect(written).toEqual([[free], [saved]]);
});
