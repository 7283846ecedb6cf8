import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { SlowTenants } from '../../../../../shared/inbox/worker/pacing/slow-tenants.ts';

let tenants: SlowTenants;
beforeEach(() => {
  vi.useFakeTimers();
  tenants = new SlowTenants();
});
afterEach(() => void vi.useRealTimers());

const allowed = (slots = 4) => Object.fromEntries(tenants.allowed(slots));
function end(tenant: string, ms: number): boolean {
  const turnedSlow = tenants.noteAttempt(tenant, ms);
  tenants.taskEnded(tenant);
  return turnedSlow;
}

it('a tenant gets nothing more until one of its tasks ends, and a quick end lifts that', () => {
  for (const _ of [1, 2]) tenants.taskClaimed('a');
  expect(allowed()).toEqual({ a: 0 });
  expect(end('a', 5)).toBe(false);
  expect(allowed()).toEqual({});
});

it('a slow tenant gets one task at a time, until one is quick', () => {
  for (const _ of [1, 2]) tenants.taskClaimed('a');
  expect(end('a', 2_000)).toBe(true);
  expect(allowed()).toEqual({ a: 0 });
  expect(end('a', 2_000)).toBe(false);
  expect(allowed()).toEqual({ a: 1 });
  tenants.taskClaimed('a');
  end('a', 5);
  expect(allowed()).toEqual({});
});

it('slow tenants that could take every slot rest for four times their task', () => {
  end('a', 2_000);
  end('b', 9_000);
  expect(allowed(3)).toEqual({ a: 1, b: 1 });
  expect(allowed(2)).toEqual({ a: 0, b: 0 });
  vi.advanceTimersByTime(8_001);
  expect(allowed(1)).toEqual({ a: 1, b: 0 });
});

it('only the latest slow tenants are remembered', () => {
  for (let n = 0; n < 1_000; n++) end(`t${n}`, 2_000);
  expect(tenants.allowed(4).size).toBe(200);
  expect(allowed()).toHaveProperty('t999');
});
