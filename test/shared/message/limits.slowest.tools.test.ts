import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';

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
