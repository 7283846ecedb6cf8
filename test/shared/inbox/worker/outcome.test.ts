import { expect, it } from 'vitest';
import { outcomeOf } from '../../../../shared/inbox/worker/outcome.ts';

const retry = { firstSeconds: 100, factor: 10, maxSeconds: 1e6 };
const error = { cause: 'error', reason: 'no stock' };
const outcome = (move, failure = error, { message = { attempt: 2 }, ...more } = {}) =>
  outcomeOf(message, failure, { move, retry, taskSize: 3, ...more });
const nearBackoff = (seconds) => expect.toSatisfy((wait) => wait > seconds / 3 && wait <= seconds * 1.5);

it('uses an attempt only for a retry, a rejection, and an outage that is the message’s own', () => {
  const refunds = ['retry', 'fail', 'report outage', 'postpone', 'separate'].map(
    (move) => outcome(move).refund,
  );
  expect(refunds).toEqual([false, false, true, true, true]);
  expect(outcome('report outage', error, { blamed: true })).toMatchObject({
    refund: false,
    unavailable: true,
    retryInSeconds: nearBackoff(1_000),
  });
});

it('waits for the backoff, or as long as the handler asked', () => {
  expect(outcome('retry').retryInSeconds).toEqual(nearBackoff(1_000));
  expect(outcome('retry', { ...error, retryAfterSeconds: 7 }).retryInSeconds).toBe(7);
  expect(outcome('fail', { ...error, retryAfterSeconds: 7 }).retryInSeconds).toBeUndefined();
});

it('starts the backoff again for the tries of onFailed', () => {
  const message = { attempt: 7, ending: { finalAttempt: 6 } };
  expect(outcome('retry', error, { message }).retryInSeconds).toEqual(nearBackoff(100));
});
