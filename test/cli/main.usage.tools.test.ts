import { readFile } from 'node:fs/promises';
import { describe, expect, it } from 'vitest';
import { freePort } from '../../shared/testing/postgres.ts';
import { cli } from '../support/cli.ts';

const unreachable = `postgres://a:b@127.0.0.1:${await freePort()}/d`;

describe('invalid usage', () => {
  it.each([
    [['nonsense'], 'unknown command'],
    [['status', '--nonsense'], 'unknown option'],
    [['status'], 'No database was specified'],
    [['discard', 'x'], '--reason'],
    [['requeue'], 'needs a list of ids, --group or --all. With --all, add'],
    [['requeue', '--all', '--url', unreachable], 'needs a list of ids, --group or --all. With --all, add'],
    [['pause', '--type', 'a', '--reason', ' ', '--url', unreachable], '--reason is empty'],
    [['pause', '--reason', 'x', '--url', unreachable], 'Specify one lane'],
    [['pause', '--destination', 'x', '--reason', 'y', '--for', 'ever'], 'a duration like'],
    [['failed', '--until', '2026-02-31'], 'a date that exists'],
    [['purge', 'leases'], 'Allowed choices are'],
    [['status', '--url', 'mysql://a:hunter2@h/d'], 'The database URL begins with'],
  ])('%j exits with 2 and explains why', async (args, message) => {
    const { code, stdout, stderr } = await cli(args);
    expect(code).toBe(2);
    expect(stderr).toContain(message);
    expect(stdout + stderr).not.toContain('hunter2');
  });

  it('treats an empty variable as unset', async () => {
    const names = ['DATABASE_URL', 'FUNCTION', 'SCHEMA', 'OUTBOX_TABLE', 'INBOX_TABLE'];
    const empty = Object.fromEntries(names.map((name) => [`RELAYBOX_${name}`, '']));
    const { code, stderr } = await cli(['status'], empty);
    expect(code).toBe(2);
    expect(stderr).toContain('No database was specified');
    const sql = ['migrate', '--sql'];
    expect(await cli(sql, empty)).toEqual({ ...(await cli(sql)), json: expect.any(Function) });
  });

  it('returns a JSON error with a code, even for a syntax error', async () => {
    for (const args of [['nonsense'], ['status', '--nonsense'], ['purge', 'leases'], ['discard', 'x'], []]) {
      const { code, stdout, stderr } = await cli([...args, '--json']);
      expect(code, stderr).toBe(2);
      expect(JSON.parse(stdout), stderr).toMatchObject({ error: { code: 'RELAYBOX_USAGE' } });
      expect(stderr).not.toBe('');
    }
    const { name, version } = JSON.parse(await readFile('package.json', 'utf8')) as Record<string, string>;
    expect(name).toBe('relaybox');
    expect(await cli(['--version'])).toMatchObject({ code: 0, stdout: `${version}\n` });
  });
});
