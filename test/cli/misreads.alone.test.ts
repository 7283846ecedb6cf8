import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { rowIds } from '../../cli/ids.ts';
import { time } from '../../cli/options.ts';
import { makeProgram } from '../../cli/program.ts';

const A = '0194b6d0-0000-7000-8000-00000000000a';
const B = '0194b6d0-0000-7000-8000-00000000000b';
/** A command line that was accepted gets as far as this. */
const ACCEPTED = /No database was specified/;
let remarks = '';

beforeEach(() => {
  remarks = '';
  const write = vi.spyOn(process.stderr, 'write').mockImplementation((text) => {
    remarks += String(text);
    return true;
  });
  for (const name of ['RELAYBOX_DATABASE_URL', 'RELAYBOX_FUNCTION']) vi.stubEnv(name, undefined);
  onTestFinished(() => {
    write.mockRestore();
    vi.unstubAllEnvs();
  });
});

function errorOf(line: string, ...more: string[]): Promise<string> {
  const running = makeProgram().parseAsync([...line.split(' '), ...more], { from: 'user' });
  return running.then(() => '', String);
}

it.for([
  'erase --all --reason r --containing jane --containing=john',
  'erase --all --reason r --correlation-id jane --correlation-id john',
  'replay --all --inbox --reason r --key jane --key john',
  'replay --all --type t --reason r --since 1h --since 2h',
  'requeue --group jane --group john',
  'requeue --all --type t --since 1h --since 2h',
  'discard --all --type t --reason r --state failed --state pending',
  'purge outbox --older-than 30 --older-than 3',
  'pause --reason r --destination jane --destination john',
  'resume --type jane --type john',
])('refuses a repeated selector without quoting it: %s', async (line) => {
  const error = await errorOf(line);
  expect(error).toMatch(/is repeated with another value, but takes only one/);
  expect(error + remarks).not.toMatch(/jane|john/);
});

it.for(['failed --type a --type b', 'pause --type t --reason a --reason b'])(
  'only warns of a repeat that selects no change: %s',
  async (line) => {
    expect(await errorOf(line)).toMatch(ACCEPTED);
    expect(remarks).toMatch(/^--\w+ is repeated with another value. Only the last one counts.\n$/);
  },
);

it('lets the times that resume a replay override the first ones', async () => {
  expect(
    await errorOf('replay --all --type t --reason r --since 2h --since 2026-03-01T02:00:00.000Z'),
  ).toMatch(ACCEPTED);
  expect(remarks).toContain('Only the last one counts');
});

it('accepts a repeat of the same value, however it is written', async () => {
  expect(await errorOf('requeue --all --all --type t --type t --since 60m --since 1h')).toMatch(ACCEPTED);
  expect(remarks).toBe('');
});

it.for(['--dry-run', '--containing=jane', '--help', '-h'])('does not take %s as a value', async (flag) => {
  const error = await errorOf('erase --all --type t --yes --reason', flag);
  expect(error).toContain(`--reason needs a value, but ${flag.split('=')[0]} follows it`);
  expect(error).not.toContain('jane');
});

it.for([['--reason=--dry-run'], ['--reason', '--dry-run was fine'], ['--reason', '--force']])(
  'takes a value that only looks like a flag: %s',
  async (reason) => {
    expect(await errorOf('erase --all --type t', ...reason)).toMatch(ACCEPTED);
  },
);

it.for([[`\ufeff${A}\r`, `${B}\r`, '\r'], [`${A}\r\n\r\n${B}\r\n`], [`${A}, ${B.toUpperCase()},`]])(
  'reads a pasted list of ids as the clean list: %j',
  (given) => {
    expect(rowIds(given, {})).toEqual([A, B]);
  },
);

it.for([`"${A}"`, `${A};${B}`, `{${A}}`, A.replaceAll('-', '')])('refuses %s as an id, by name', (given) => {
  expect(() => rowIds([given], {})).toThrow(`${given} is not a UUID`);
});

it.for(['', '\r', '[]'])('never takes the empty list %j for all messages', async (list) => {
  for (const command of ['requeue', 'discard', 'replay', 'erase']) {
    for (const selection of ['', ' --all --type t'])
      expect(await errorOf(`${command} --reason r${selection}`, list)).toMatch(
        /list of ids is empty|either ids|not a UUID/,
      );
  }
});

it.for(['requeue', 'discard', 'replay'])('%s says that a box does not narrow ids', async (command) => {
  expect(await errorOf(`${command} ${A} --reason r --outbox`)).toMatch(ACCEPTED);
  expect(remarks).toContain('--outbox has no effect with ids');
});

it.for([
  '2026-03-01 12:00:00 (UTC)',
  '2026-03-01T12:00[utc]',
  '2026-03-01 (GMT) 12:00',
  '2026-03-01 17:30:00.000 (UTC+5:30)',
  '2026-03-01 (UTC-12)',
  '2026-03-01 13:00:00 GMT+0100 (Central European Standard Time)',
  '2026-03-01T13:00+01:00[Europe/Berlin]',
  '2026-03-01 07:00 (America/New_York)',
  '2026-03-01 12:00 (CET',
])('refuses the brackets in %s, and asks for an offset', (text) => {
  expect(() => time(text)).toThrow(/brackets.*2026-03-01T02:00\+01:00/);
});

it('refuses a day that does not exist', () => {
  expect(() => time('2026-02-31')).toThrow(/a date that exists/);
});
