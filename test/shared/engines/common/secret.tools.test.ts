/** The real SDK, against a Secrets Manager on loopback. */
import { randomUUID } from 'node:crypto';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Deadline } from '../../../../shared/core/deadline.ts';
import { untilDeadline } from '../../../../shared/core/time-limit.ts';
import { currentLogin, loginsOf, openWith } from '../../../../shared/engines/common/credentials.ts';
import { steadyClock } from '../../../support/clock.ts';
import { serveSecrets } from '../../../support/secrets-manager.ts';
import { watchWarnings } from '../../../support/warnings.ts';

const failure = (status: number, __type?: string) => Response.json({ __type }, { status });
const secret = (password: string) => ({ username: 'app', password });
const skipMinutes = (minutes: number) => vi.setSystemTime(Date.now() + minutes * 60_000);

/** A process that read the password `first` half an hour ago. From now on, Secrets Manager gives `answer`. */
async function warmProcess(answer: object | undefined) {
  const secretArn = `arn:aws:secretsmanager:us-east-1:123456789012:secret:${randomUUID()}`;
  const service: { answer: object | undefined } = { answer: secret('first') };
  await serveSecrets(() => service.answer);
  /** Returns the function that logs in, and resolves to the password that the database took. */
  function newPool() {
    const logins = loginsOf({ host: '127.0.0.1', credentials: { secretArn } });
    return (refused?: string) =>
      openWith(logins, Boolean, async ({ password }) => {
        if (password === refused) throw new Error('Wrong password');
        return password;
      });
  }
  steadyClock();
  // The limit of a read follows the real clock, so a stalled machine would reach it.
  const timeout = vi.spyOn(AbortSignal, 'timeout').mockImplementation(() => new AbortController().signal);
  onTestFinished(() => timeout.mockRestore());
  const logIn = newPool();
  await logIn();
  service.answer = answer;
  skipMinutes(31);
  return { secretArn, service, logIn, newPool, warnings: watchWarnings() };
}

test.each([
  ['fails', failure(500, 'InternalServiceError')],
  ['throttles', failure(400, 'ThrottlingException')],
  ['is behind a broken gateway', new Response('<html>', { status: 502 })],
  ['never answers', undefined],
])('while Secrets Manager %s, every pool uses the last login, and only one asks', async (_, answer) => {
  const { service, logIn, newPool, warnings } = await warmProcess(answer);
  expect(await untilDeadline(Deadline.in(3_000), logIn)).toBe('first');
  service.answer = secret('second');
  expect([await logIn(), await newPool()()]).toEqual(['first', 'first']);
  expect(warnings()).toEqual([expect.stringContaining('the login that it last read')]);
  skipMinutes(1);
  expect(await logIn()).toBe('second');
});

test.each([
  'AccessDeniedException',
  'ResourceNotFoundException',
  'InvalidRequestException',
  'DecryptionFailure',
])('%s is an error, and a later outage does not bring the login back', async (type) => {
  const { service, logIn } = await warmProcess(failure(400, type));
  await expect(logIn()).rejects.toThrow(type);
  service.answer = failure(503);
  await expect(logIn()).rejects.toThrow('could not be read');
});

test('a secret that no longer holds a login is an error', async () => {
  const { logIn } = await warmProcess({ username: 'app' });
  await expect(logIn()).rejects.toThrow('must contain "username" and "password"');
});

test('if the database refuses the last login, the secret is read again at once', async () => {
  const { service, logIn } = await warmProcess(failure(503));
  await expect(logIn('first')).rejects.toThrow('could not be read');
  service.answer = secret('second');
  expect(await logIn('first')).toBe('second');
});

test('a migration never sets a password from the last login', async () => {
  const { secretArn } = await warmProcess(failure(503));
  await expect(currentLogin(secretArn)).rejects.toThrow('could not be read');
});
