import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { ingest } from '../../../shared/inbox/sqs/ingest.ts';
import type { NewInboxRow } from '../../../shared/inbox/store/store.ts';

test.each(['x', '€'])(
  'input with %s past each limit is refused in a 256 MB heap, and costs only itself',
  async (character) => {
    const script = `${import.meta.dirname}/../../fixtures/past-a-limit.ts`;
    const { stdout } = await promisify(execFile)(process.execPath, [
      '--max-old-space-size=256',
      script,
      character,
    ]);
    const naming = (limit: number) => expect.stringContaining(` ${limit} `);
    expect(JSON.parse(stdout)).toEqual({
      added: [
        naming(100_000),
        naming(160 * 2 ** 20),
        naming(2 ** 20),
        'added',
        naming(10_000),
        naming(2_000),
        'added',
        naming(160 * 2 ** 20),
      ],
      stored: [
        'before',
        expect.stringMatching(/500000.*100000/),
        naming(64 * 2 ** 20),
        naming(64 * 2 ** 20),
        'after',
      ],
    });
  },
);

test('ingest sizes its statements by messages, and accepts a listed type despite a space', async () => {
  const statements: number[] = [];
  const store = {
    findRows: async () => [],
    async ingest(rows: readonly NewInboxRow[]) {
      statements.push(rows.length);
      return rows.map(() => ({ added: true, differs: false }));
    },
  };
  await ingest(
    ['1', '2000', '600', '400', '1'].map((body, at) => ({ messageId: `${at}`, body })),
    {
      store,
      consumer: '',
      source: 's',
      messageTypes: ['a', ' b'],
      mapping: ({ messageId, body }) =>
        Array.from({ length: Number(body) }, (_, at) => ({
          id: `${messageId}.${at}`,
          messageType: 'b',
          payload: 1,
        })),
    },
  );
  expect(statements).toEqual([1, 2000, 1000, 1]);
});
