import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { CAUSES } from '../../shared/inbox/attempt/causes.ts';

const section =
  /^## Why an attempt failed\n(.*?)^## /ms.exec(readFileSync('shared/inbox/README.md', 'utf8'))?.[1] ?? '';
const [causes = [], moves = []] = (section.match(/(?:^\|.*\n)+/gm) ?? []).map((table) =>
  table
    .trim()
    .split('\n')
    .slice(2)
    .map((row) => row.slice(2, -2).split(' | ')),
);
const rows = Object.entries(CAUSES);

test('the tour has the table of causes as the code has it', () => {
  expect(causes.map(([cause, _when, ...rest]) => [cause, ...rest])).toEqual(
    rows.map(([cause, { kind, alone, inBatch }]) => [cause, kind, alone, inBatch]),
  );
});

test('the tour explains every move, and names the causes that cut a handler off', () => {
  expect(new Set(moves.map(([move]) => move))).toEqual(
    new Set(rows.flatMap(([, row]) => [row.alone, row.inBatch])),
  );
  const named = /is not run again: (.*) then count/.exec(section)?.[1]?.match(/(?<=`)\w[\w ]*(?=`)/g);
  expect(named).toEqual(rows.filter(([, { cut }]) => cut).map(([cause]) => cause));
});
