import { describe, expect, test } from 'vitest';
import { ConfigurationError } from '../../../../shared/core/errors.ts';
import { isLoopback } from '../../../../shared/engines/common/connection-settings.ts';
import { resolveSettings } from '../../../../shared/engines/postgres/driver/connection-settings.ts';

test('a URL says it all, escapes included', () => {
  expect(resolveSettings({ url: 'postgres://us%40er:p%3Aw%25@db.example:6432/my%20db' })).toEqual({
    host: 'db.example',
    port: 6432,
    database: 'my db',
    user: 'us@er',
    credentials: { password: 'p:w%' },
    tls: true,
  });
});

test("a host's stray fields are refused, and so is a field beside a URL", () => {
  const host = { host: 'localhost', database: 'd', user: 'u', credentials: { password: 'p' } };
  const stray = { address: 'db.example', declinesTls: true, wantsChannelBinding: true };
  expect(() => resolveSettings({ ...stray, ...host })).toThrow('address is unknown');
  expect(() => resolveSettings({ url: 'postgres://u:p@localhost/d', tls: true })).toThrow('tls is unknown');
});

describe('TLS is verified', () => {
  test.each([
    ['postgres://u:p@db.example/d', true],
    ['postgresql://u:p@10.0.0.7/d', true],
    ['postgres://u:p@localhost.example/d', true],
    ['postgres://u:p@127.0.0.1.example/d', true],
    ['postgres://u:p@localhost/d', false],
    ['postgres://u:p@127.0.0.1:5432/d', false],
    ['postgres://u:p@[::1]/d', false],
    ['postgres://u:p@localhost/d?sslmode=verify-full', true],
    ['postgres://u:p@db.example/d?sslmode=require', true],
    ['postgres://u:p@db.example/d?sslmode=disable', false],
    ['postgres://u:p@db.example/d?hostaddr=127.0.0.1', true],
    ['postgres://u:p@localhost/d?hostaddr=10.0.0.7', true],
    ['postgres://u:p@localhost/d?hostaddr=::1', false],
  ])('%s: %s', (url, tls) => {
    expect(resolveSettings({ url }).tls).toBe(tls);
  });

  test('also by default on a host, unless said otherwise', () => {
    const host = { host: 'db.example', database: 'd', user: 'u', credentials: { password: 'p' } };
    expect(resolveSettings(host).tls).toBe(true);
    expect(resolveSettings({ ...host, tls: false }).tls).toBe(false);
    expect(isLoopback('::1')).toBe(true);
  });
});

describe('the error for an invalid URL never quotes it', () => {
  test.each([
    ['not a url secret', /could not be parsed/],
    ['postgres://u:secret@ho st/d', /could not be parsed/],
    ['mysql://u:secret@host/d', /begins with "mysql:"/],
    ['postgres://u:secret@/d', /could not be parsed|does not specify a host/],
    ['postgres://u:secret@host', /does not specify a database/],
    ['postgres://u:p@host/d?hostaddr=secret', /hostaddr must be one IP address/],
    ['postgres://u:secret@host/d?hostaddr=', /hostaddr must be one IP address/],
    ['postgres://u:secret@host/d?hostaddr=127.0.0.1:5433', /hostaddr must be one IP address/],
    ['postgres://u:secret@host/d?hostaddr=127.0.0.1,::1', /hostaddr must be one IP address/],
    ['postgres://host/d', /does not specify a user/],
    ['postgres://u:secret%zz@host/d', /password contains an unescaped %/],
    ['postgres://u:secret@host/d?sslmode=no-verify', /sslmode=no-verify/],
    ['postgres://u:secret@host/d?options=-c%20x=1', /parameter "options"/],
  ])('%s', (url, reason) => {
    let error: unknown;
    try {
      resolveSettings({ url });
    } catch (thrown) {
      error = thrown;
    }
    expect(error).toBeInstanceOf(ConfigurationError);
    expect((error as Error).message).toMatch(reason);
    expect((error as Error).message).not.toContain('secret');
  });

  test('IAM without a user, or without TLS, contradicts itself', () => {
    const host = { host: 'db.example', database: 'd', credentials: { iam: true } } as const;
    expect(() => resolveSettings(host)).toThrow(/requires a user/);
    expect(() => resolveSettings({ ...host, user: 'u', tls: false })).toThrow(/requires TLS/);
  });
});

test('a URL written for Prisma or Neon is accepted, and can name a pooler', () => {
  const url = 'postgres://u:p@db.example/d?sslmode=require&channel_binding=require&schema=app&pgbouncer=true';
  expect(resolveSettings({ url })).toMatchObject({ tls: true, proxy: true });
});

test("an @ may be part of the database's name, but not of a password that a slash cuts short", () => {
  const read = (url: string) => resolveSettings({ url });
  expect(read('postgres://app:secret@db/shop@prod')).toMatchObject({ host: 'db', database: 'shop@prod' });
  for (const url of [
    'postgres://app:12/34@db',
    'postgres://app:a@b/c@db/shop',
    'postgres://app:a@b/c@db.example',
  ])
    expect(() => read(url)).toThrow('has an @ after its host');
});
