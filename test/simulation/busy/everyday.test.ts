/** One scene for each rule of a busy day. The other files here have the variants, and the programs that a rule could hurt. */
import { expect, test } from 'vitest';
import { NotYet } from '../../../shared/core/errors.ts';
import { play } from './day.ts';
import { harmTo, longestWait, throws, UNHARMED } from './oracles.ts';

test('a backlog of uneven charges ends with none cut off or Failed', () =>
  play({ on: 'function', policy: { onLeaseLost: 'fail' } }, async (day) => {
    const charges = day.add(800, () => ({ ms: day.uneven(2_000, 12_000) }));
    await day.finish(charges);
    expect(harmTo(charges)).toEqual(UNHARMED);
  }));

test('new jobs start although a hundred older ones keep polling', () =>
  play({ on: 'function' }, async (day) => {
    day.add(100, { ms: 2_000, atEnd: throws(new NotYet(5, { maxTimes: 1_000 })) });
    await day.pass(60);
    expect(longestWait(await day.stream(0.2, 100, { ms: 100 }))).toBeLessThan(25);
  }));

test("a quick type keeps up beside a slow type's backlog", () =>
  play({ on: 'host', types: ['job', 'quick'] }, async (day) => {
    day.add(200, () => ({ ms: day.uneven(2_000, 12_000) }));
    expect(longestWait(await day.stream(10, 80, { type: 'quick', ms: 20 }))).toBeLessThan(10);
  }));

test('a host that stays busy starts each job at its next poll while a slot is free', () =>
  play({ on: 'host', policy: { parallelism: 12 } }, async (day) => {
    const jobs = await day.stream(1, 300, () => ({ ms: Math.random() < 0.2 ? 15_000 : 50 }));
    expect(longestWait(jobs)).toBeLessThan(4.1);
    expect(harmTo(jobs)).toEqual(UNHARMED);
  }));
