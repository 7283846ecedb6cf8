/** Pastes each kind of command that we print into a shell, where it runs against the database. */

import { spawnSync } from 'node:child_process';
import { afterAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { whoAmI } from '../../cli/options.ts';
import { makeProgram } from '../../cli/program.ts';
import { catalog } from '../../infra/monitoring/catalog.ts';
import { closeConnections } from '../../shared/lambda/runtime/connections.ts';
import { Pager } from '../shared/operations/causes/pager.ts';
import { cli, cliMain } from '../support/cli.ts';
import { engine } from '../support/engine/engine.ts';
import { failedColumns, operatingOn } from '../support/engine/operations.ts';
import { daysAgo } from '../support/engine/values.ts';
import { inboxRow } from '../support/inbox-rows.ts';
import { scratchFolder } from '../support/scratch.ts';
import { bash, ZSH_PROMPT, zsh } from '../support/shells.ts';

const db = await engine.createDatabase();
const { ask, row } = operatingOn(db);
const env = { RELAYBOX_DATABASE_URL: db.url };
afterAll(() => db.drop());
beforeEach(() => db.clear());

const AWKWARD = '-V it\'s #1 "$HOME" `id` !! *?[a] {b,c};\\ é\u200b.';

async function outputOf(...args: string[]): Promise<string> {
  const { stdout, stderr } = await cli(args, env);
  return stdout + stderr;
}

/** The command of this name that the output offers, up to the end of its line. */
function offered(name: string, output: string): string {
  const [command] = new RegExp(`(?<!")relaybox ${name}\\b.*`).exec(output) ?? [];
  if (command === undefined) throw new Error(`No "relaybox ${name}" in: ${output}`);
  return command;
}

describe.for([
  { name: 'bash', shell: bash, flags: ['--norc', '-H', '-o', 'history'] },
  { name: 'zsh', shell: zsh, flags: ZSH_PROMPT },
])('$name runs', ({ shell, flags }) => {
  beforeEach(({ skip }) => skip(shell === '', 'The shell is not installed'));

  function paste(command: string, program = '"$NODE" "$MAIN" "$@"'): string {
    const cwd = scratchFolder();
    const { stdout, stderr } = spawnSync(shell, flags, {
      cwd,
      env: { ...env, HOME: cwd, NODE: process.execPath, MAIN: cliMain(), PS1: '', PS2: '' },
      input: `relaybox() { ${program}; }\n${command}\n`,
      encoding: 'utf8',
    });
    expect(stderr, command).not.toMatch(/(?:zsh|bash|error|relaybox): /);
    return stdout;
  }

  it('the way from a Failed message to its requeue', async () => {
    const id = await row(failedColumns());
    const shown = paste(offered('show', await outputOf('trace', id)));
    const trace = paste(offered('trace', shown));
    paste(`${offered('requeue', trace)} --yes`);
    expect(await db.count('outbox', { state: 0 })).toBe(1);
  });

  it('the command that ends the wait of a retry', async () => {
    const id = await row({ retry_count: 1, last_error: '502', next_attempt_at_utc: daysAgo(-1) });
    paste(`${offered('requeue', await outputOf('trace', id))} --yes`);
    expect((await ask({ command: 'show', id })).messages).toMatchObject([{ place: 'due' }]);
  });

  it.for([AWKWARD, '--json'])('the list of the key %j', async (partitionKey) => {
    await db.inbox.ingest(['head', 'parked'].map((id) => inboxRow({ externalMessageId: id, partitionKey })));
    const list = paste(offered('list', await outputOf('trace', 'parked')));
    for (const { id } of await db.rows('inbox')) expect(list).toContain(id);
  });

  it('the command that resumes a lane', async () => {
    const lane = { messageType: AWKWARD, consumer: '--help' };
    await db.inbox.ingest([inboxRow({ ...lane, externalMessageId: 'job' })]);
    await ask({ command: 'pause', ...lane, by: whoAmI(), reason: 'a test' });
    expect(paste(offered('resume', await outputOf('trace', 'job')))).toContain('was resumed');
  });

  it("the doctor's next step", async () => {
    await row(failedColumns({ destination: AWKWARD }));
    expect(paste(offered('failed', await outputOf('doctor')))).toContain('the queue refused it');
  });

  it('the options for the next page', async () => {
    const ids = [await row(), await row()];
    const first = await outputOf('list', '--limit', '1');
    const second = paste(`relaybox list ${/add: (.*)/.exec(first)?.[1]}`);
    for (const id of ids) expect(second.includes(id)).toBe(!first.includes(id));
  });

  it('the option that continues a search', async () => {
    const ids = [await row({ partition_key: AWKWARD }), await row({ partition_key: AWKWARD })];
    const first = await outputOf('find', 'payload', '--limit', '1');
    const second = paste(`relaybox find payload ${/add: (.*)/.exec(first)?.[1]}`);
    const listed = (output: string) => output.match(/^[\da-f-]{36}/gm) ?? [];
    expect([...listed(first), ...listed(second)].sort()).toEqual(ids.sort());
  });

  it('the options that widen a trace', async () => {
    const ended = (days: number) => ({ state: 2, processed_at_utc: daysAgo(days) });
    const id = await row({ ...ended(3), correlation_id: 'order-1' });
    for (const days of [1, 2]) await row(ended(days));
    const first = await outputOf('trace', 'order-1', '--rows', '1');
    const ways = /add (--around \S+) \(earlier\) or (--rows \d+)/.exec(first)?.slice(1) ?? [];
    expect(ways, first).toHaveLength(2);
    expect(first).not.toContain(id);
    expect(paste(`relaybox trace order-1 ${ways.join(' ')}`)).toContain(id);
  });

  it('the options that resume a replay', async () => {
    const processed = { destination: 'orders', state: 2, processed_at_utc: daysAgo(1) };
    const replay = 'replay --all --destination orders --since 2d --reason test --yes';
    await row(processed);
    const first = await outputOf(...replay.split(' '));
    await row(processed);
    paste(`relaybox ${replay} ${/same command with (.*)\. That/.exec(first)?.[1]}`);
    expect(await db.count('outbox', { state: 0 })).toBe(2);
  });

  it('the migration that a schema lacks', async () => {
    const names = ['--schema=-V it\'s #1 "$HOME" `id` !!', '--outbox-table=--json', '--inbox-table=in *'];
    const advice = await outputOf('doctor', ...names);
    const command = /Run "(relaybox migrate .*)" or deploy/.exec(advice)?.[1];
    expect(command, advice).toBeDefined();
    const meant = await cli(['migrate', ...names, '--sql'], env);
    expect(paste(`${command} --sql`)).toBe(meant.stdout);
  });

  it("a cause's command", async () => {
    onTestFinished(closeConnections);
    const id = await row(failedColumns({ destination: AWKWARD, last_error: AWKWARD }));
    const [page] = await new Pager(db.url).cycles();
    expect(paste(String(page?.run).replace(' --function Maintain', ''))).toContain(id);
  });

  it('each command that an alarm says to run', () => {
    const commands = Object.values(catalog).flatMap(
      ({ todo }) => todo.match(/(?<=Run ")relaybox [^"]+/g) ?? [],
    );
    expect(commands).toContain('relaybox failed --group');
    for (const command of new Set(commands)) expect(paste(command)).not.toBe('');
  });

  it.for([
    ['show', AWKWARD],
    ['show', '(0194b6d0-0000-7000-8000-000000000001)'],
    ['requeue', AWKWARD],
  ] as const)("the trace that %s offers for a job's own id %j", async ([command, own]) => {
    const id = await db.insert('inbox', { external_message_id: own });
    expect(paste(offered('trace', await outputOf(command, '--', own)))).toContain(id);
  });

  it('every example of --help, with the words that it shows', () => {
    let help = '';
    for (const command of makeProgram().commands)
      command.configureOutput({ writeOut: (text) => (help += text) }).outputHelp();
    const examples = (help.match(/(?<=^ {2})relaybox [^|>\n]+/gm) ?? [])
      .map((line) => line.trim())
      .join('\n');
    const expected = examples.replaceAll('"', '').replaceAll('$RELAYBOX_DATABASE_URL', db.url);
    expect(paste(examples, 'echo relaybox "$@"').trim()).toBe(expected);
    expect(examples).toContain('relaybox erase');
  });
});
