import { runInThisContext } from 'node:vm';
import { build } from 'esbuild';
import { expect, test } from 'vitest';
import * as errors from '../../../shared/core/errors.ts';

const ours = { ...errors };
const { outputFiles } = await build({
  entryPoints: ['shared/core/errors.ts'],
  bundle: true,
  minify: true,
  globalName: 'errors',
  write: false,
});
const theirs: typeof ours = runInThisContext(`(() => { ${outputFiles[0]?.text}; return errors })()`);
const names = Object.keys(ours) as (keyof typeof ours)[];

test.each(names)('%s from a minified bundle passes instanceof for its own class and the base', (name) => {
  const error = Reflect.construct(theirs[name], [1]);
  expect(theirs[name]).not.toBe(ours[name]);
  expect(new Set(names.filter((each) => error instanceof ours[each]))).toEqual(
    new Set([name, 'RelayboxError']),
  );
});

test('a subclass matches only its own errors', () => {
  class SoldOut extends ours.Rejected {}
  expect(new SoldOut('')).toBeInstanceOf(SoldOut);
  expect(new SoldOut('')).toBeInstanceOf(theirs.Rejected);
  expect(new ours.Rejected('')).not.toBeInstanceOf(SoldOut);
});

test.each([undefined, null, 'text', { code: 'RELAYBOX_REJECTED' }])('%j is not an error of ours', (value) => {
  expect((value as unknown) instanceof ours.Rejected).toBe(false);
});
