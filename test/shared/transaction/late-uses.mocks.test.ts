import { expect, onTestFinished, test, vi } from 'vitest';
import { justAfter } from '../../support/just-after.ts';

test('the wait for late uses ends under fake timers that replace process.nextTick, as those of Jest do', async () => {
  // Jest gives a test a copy of `process`. Node's own modules keep the real one.
  vi.stubGlobal('process', Object.create(process, { nextTick: { value: () => undefined } }));
  vi.useFakeTimers({ toFake: ['setImmediate', 'setTimeout', 'queueMicrotask'] });
  onTestFinished(() => void vi.useRealTimers().unstubAllGlobals());
  vi.resetModules();
  const { TransactionScope } = await import('../../../shared/transaction/scope.ts');
  const scope = new TransactionScope(vi.fn());

  void justAfter(() => scope.noteWrite());

  expect(String(await scope.seal())).toContain('just after your code had returned');
});
