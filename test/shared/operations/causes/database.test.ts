import { expect, it } from 'vitest';
import { DatabaseWatch } from '../../../../shared/operations/causes/database.ts';

const texts = { D: 'down', L: 'login', U: 'The database fails or does not answer.', '.': undefined };

/** One character for each cycle. Returns the same for the texts that are on, and for the level of the outage. */
function play(cycles: string) {
  const watch = new DatabaseWatch(60);
  const all = [...cycles].map((letter) => watch.cycle(texts[letter as keyof typeof texts]));
  const letterOf = (text?: string) => Object.entries(texts).find(([, each]) => each === text)?.[0];
  return {
    on: all
      .map((gauges) => gauges.flatMap(({ notice, value }) => (notice && value ? letterOf(notice.text) : [])))
      .map((letters) => letters.join('') || '.')
      .join(' '),
    outage: all.map((gauges) => gauges.find(({ metric }) => metric === 'DatabaseOutage')?.value).join(''),
  };
}

it('an outage keeps its words while its errors alternate, or become vague', () => {
  expect(play('DLDLUUU.').on).toBe('D D D D D D D D');
});

it('a better explanation takes over before the first has notified', () => {
  expect(play('ULLLL').on).toBe('U U L L L');
});

it('a notified explanation stays on beside the next, so that it sends no OK during the outage', () => {
  expect(play('DDDLL.').on).toBe('D D D D DL D');
});

it('a failover hides only its own minutes from other alarms, and an outage also its aftermath', () => {
  expect(play('.DD...').outage).toBe('011000');
  expect(play(`DDD${'.'.repeat(12)}`).outage).toBe(`112${'2'.repeat(10)}00`);
});
