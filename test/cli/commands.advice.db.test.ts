/** Each test takes a remedy from the printed text, follows it, and checks the data. */
import { randomUUID } from 'node:crypto';
import { afterAll, afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { Rejected } from '../../shared/core/errors.ts';
import { KEPT_ATTEMPTS } from '../../shared/inbox/store/settle.ts';
import { inboxHandlerFor } from '../../shared/lambda/functions/inbox-handler.ts';
import { closeConnections } from '../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../shared/lambda/settings/environment.ts';
import type { DoctorResponse } from '../../shared/operations/responses/index.ts';
import { cli } from '../support/cli.ts';
import { engine } from '../support/engine/engine.ts';
import { lambdaEngine } from '../support/engine/lambda.ts';
import { operatingOn } from '../support/engine/operations.ts';
import { inboxRow } from '../support/inbox-rows.ts';
import { atTerminal } from '../support/terminal.ts';

const db = await engine.createDatabase();
afterAll(() => db.drop());
beforeEach(() => db.clear());
afterEach(closeConnections);

const { ask } = operatingOn(db);
const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url });
const run = (line: string) => cli([...line.split(' '), '--url', db.url]);
const effects = async () => (await db.effects.all()).sort();

/** Every second order has a key. */
async function receive(...orders: string[]): Promise<void> {
  await db.inbox.ingest(
    orders.map((id, at) => inboxRow({ externalMessageId: id, partitionKey: at % 2 ? id : null })),
  );
}

interface Release {
  readonly fulfils?: boolean;
  /** Without it, the handler has no `onFailed`. */
  readonly refunds?: (order: string) => boolean;
}

/** Runs this release of the handler until nothing is due. */
async function work({ fulfils, refunds }: Release): Promise<void> {
  const handler = inboxHandlerFor(lambdaEngine)(
    {
      settings,
      messageType: 'order.placed',
      ...(refunds && {
        async onFailed({ id }, { tx }) {
          await db.effects.write(tx, `refunded ${id}`);
          if (!refunds(id)) throw new Rejected('The hook has a bug');
        },
      }),
    },
    async ({ id }, { tx }) => {
      if (!fulfils) throw new Rejected('The API key has expired');
      await db.effects.write(tx, `fulfilled ${id}`);
    },
  );
  while ((await db.count('inbox', { state: 0 })) > 0) await handler({});
}

/** Puts the messages where their handler has given up, and `onFailed` is yet to run. */
async function awaitOnFailed(attempts: string): Promise<void> {
  await db.update('inbox', { final_attempt: 1, retry_count: 1, last_error: 'no stock' });
  const { inbox } = db.tables;
  await db.sql(
    { postgres: `UPDATE ${inbox} SET attempts = $1`, sqlserver: `UPDATE ${inbox} SET [Attempts] = @p1` },
    [attempts],
  );
}

async function adviceOn(finding: RegExp): Promise<string> {
  const { findings } = (await run('doctor --json')).json() as DoctorResponse;
  return findings.find(({ what }) => finding.test(what))?.todo ?? expect.fail(`No finding has ${finding}`);
}

/** The listed messages of which `show` says this. */
async function shownWith(text: string, list = 'failed --type order.placed'): Promise<string[]> {
  const ids: string[] = [];
  for (const id of (await run(list)).stdout.match(/\b[\da-f]{8}-[\da-f-]{27}\b/g) ?? [])
    if ((await run(`show ${id}`)).stdout.includes(text)) ids.push(id);
  return ids;
}

describe('a requeue after onFailed', () => {
  const requeue = 'requeue --all --type order.placed';
  const anyway = `${requeue} --after-on-failed`;

  it('is refused in a script, with a new payload too, and takes the other orders', async () => {
    await receive('a', 'b');
    await work({ refunds: () => true });
    await receive('c');
    await work({});
    const { code, stdout } = await run(`${requeue} --yes`);
    expect([code, stdout]).toEqual([1, expect.stringMatching(/^1 requeued, 2 refused.*--after-on-failed/s)]);
    const [{ id } = { id: '' }] = await db.rows('inbox', { external_message_id: 'a' });
    const edit = await ask({ command: 'requeue', ids: [id], payload: '{}', by: 'ada', reason: 'typo' });
    expect(edit.changed).toEqual([]);
    await work({ fulfils: true });
    expect(await effects()).toEqual(['fulfilled c', 'refunded a', 'refunded b']);
  });

  it('is refused by the statement itself, for a hook that has run since the read', async () => {
    await receive('a');
    await work({ refunds: () => true });
    const id = String((await db.rows('inbox'))[0]?.id);
    const change = { id, copyId: randomUUID(), payload: '{}', note: '' };
    expect(await db.operations.inbox.requeue([{ id }], false)).toEqual([]);
    expect(await db.operations.inbox.replace(change, false)).toEqual([]);
    expect(await db.rows('inbox')).toMatchObject([{ state: 3 }]);
  });

  it('remembers the hook for longer than the history of attempts, and through a replay', async () => {
    await receive('a');
    await work({ refunds: () => true });
    for (let failures = 0; failures <= KEPT_ATTEMPTS; failures++) {
      await run(`${anyway} --yes`);
      await work({});
    }
    expect(await shownWith('onFailed has run')).toHaveLength(1);
    await run(`${anyway} --yes`);
    await work({ fulfils: true });
    await run(`replay ${(await db.rows('inbox'))[0]?.id} --reason tax --yes`);
    await work({});
    expect(await shownWith('onFailed has run')).toHaveLength(1);
  });

  it('asks before an order is both refunded and fulfilled, and show tells the orders apart', async () => {
    await receive('a', 'b', 'c');
    await work({ refunds: () => true });
    await receive('d');
    await work({});
    expect(await adviceOn(/4 Failed messages/)).toContain('then requeue');

    const warning = 'onFailed has already run for 3 messages';
    expect((await run(`${anyway} --dry-run`)).stdout).toContain(warning);
    const person = atTerminal([...anyway.split(' '), '--url', db.url]);
    expect(await person.question()).toContain(warning);
    await person.type('no\r');

    await run(`discard ${(await shownWith('onFailed has run')).join(' ')} --reason refunded --yes`);
    await run(`${requeue} --yes`);
    await work({ fulfils: true, refunds: () => true });
    expect(await effects()).toEqual(['fulfilled d', 'refunded a', 'refunded b', 'refunded c']);
  });

  it.each([
    ['discard', 'the Failed message', 'b', ['fulfilled c', 'refunded a', 'refunded b']],
    ['requeue', 'the message behind it', 'c', ['fulfilled b', 'fulfilled c', 'refunded a', 'refunded b']],
  ])('is not advised by trace, whose %s works for %s', async (command, _, traced, expected) => {
    await receive('a', 'b');
    await work({ refunds: () => true });
    await db.inbox.ingest([inboxRow({ externalMessageId: 'c', partitionKey: 'b' })]);
    const lines = (await run(`trace ${traced}`)).stdout.match(new RegExp(`(?<=relaybox )${command} .*`, 'g'));
    expect(lines).toHaveLength(1);
    const words = lines?.[0].match(/'.*'|\S+/g) ?? [];
    expect((await cli([...words, '--yes', '--url', db.url])).code).toBe(0);
    await work({ fulfils: true });
    expect(await effects()).toEqual(expected);
  });

  it('spares an order whose hook runs only while the question waits', async () => {
    await receive('a', 'b');
    await work({});
    const person = atTerminal([...anyway.split(' '), '--url', db.url]);
    expect(await person.question()).toBe('Really requeue 2 messages?');
    const [{ id } = { id: '' }] = await db.rows('inbox', { external_message_id: 'a' });
    await ask({ command: 'requeue', ids: [id] });
    await work({ refunds: () => true });

    expect((await person.yes()).stdout).toMatch(/^1 requeued, 1 refused\n.*\n.*has failed since/);
    await work({ fulfils: true });
    expect(await effects()).toEqual(['fulfilled b', 'refunded a']);
  });

  it('requeues the orders whose hook the question has named', async () => {
    await receive('a');
    await work({ refunds: () => true });
    const person = atTerminal([...anyway.split(' '), '--url', db.url]);
    await person.question();
    expect((await person.yes()).stdout).toBe('1 requeued\n');
  });

  it("refunds each order once, if you follow the doctor's advice for a missed hook", async () => {
    await receive('a', 'b', 'c', 'd');
    await work({ refunds: (order) => order !== 'b' });
    const [advice = '', list] = (await adviceOn(/onFailed did not complete/)).split('\nrelaybox ');
    const [, sign = ''] = /details say "(.+?)".*"relaybox show"/.exec(advice) ?? expect.fail(advice);

    await run(`requeue ${(await shownWith(sign, list)).join(' ')} --yes`);
    await work({ refunds: () => true });
    expect(await effects()).toEqual(['refunded a', 'refunded b', 'refunded c', 'refunded d']);
  });

  it.each<[string, Release[], boolean]>([
    ['completed, and was missed after a requeue', [{ refunds: () => true }, { refunds: () => false }], true],
    ['completed, and was removed before a requeue', [{ refunds: () => true }, {}], true],
    ['was missed, and was removed before a requeue', [{ refunds: () => false }, {}], false],
  ])('remembers rightly a hook that %s', async (_, releases, hasRun) => {
    await receive('a');
    for (const release of releases) {
      await run(`${anyway} --yes`);
      await work(release);
    }
    expect(await effects()).toEqual(hasRun ? ['refunded a'] : []);
    expect((await run(`${requeue} --dry-run`)).stdout.includes('onFailed')).toBe(hasRun);
    expect(await shownWith('has run')).toHaveLength(hasRun ? 1 : 0);
  });

  it('does not count a hook that a deployment removed before it could run', async () => {
    await receive('a');
    await awaitOnFailed('[{"attempt":1,"at":"","reason":"no stock"}]');
    await work({});
    expect((await run(`${requeue} --dry-run`)).stdout).toBe('1 would be requeued\n');
  });

  it('says nothing of onFailed to a service without it', async () => {
    await receive('a', 'b');
    await work({});
    const [{ id } = { id: '' }] = await db.rows('inbox');
    for (const line of ['doctor', requeue, `${requeue} --dry-run`, `show ${id}`, `trace ${id}`]) {
      const { stdout, stderr } = await run(line);
      expect(stdout + stderr).toMatch(/requeue/);
      expect(stdout + stderr).not.toContain('onFailed');
    }
  });

  it('leaves no word in the row that a search would find, or an erasure take', async () => {
    await receive('a');
    await work({ refunds: () => true });
    await run('discard --all --type order.placed --reason refunded --yes');
    for (const text of ['failed', 'true']) {
      expect((await run(`find ${text}`)).code).toBe(1);
      expect((await run(`erase --all --containing ${text} --reason asked --yes`)).stdout).toMatch(
        /^0 erased/,
      );
    }
  });

  it.each(['null', '5', '[[1]]'])(
    'completes at its first try if another program has set attempts to %s',
    async (attempts) => {
      await receive('a');
      await awaitOnFailed(attempts);
      const refunds = vi.fn(() => true);
      await work({ refunds });
      expect(refunds).toHaveBeenCalledOnce();
    },
  );

  it("leaves a script's JSON and the list of attempts as they are", async () => {
    await receive('a');
    await work({ refunds: () => true });
    const [{ id } = { id: '' }] = await db.rows('inbox');
    const [shown] = (await ask({ command: 'show', id })).messages;
    expect(shown?.attempts.map(Object.keys)).toEqual([['attempt', 'at', 'reason', 'stack']]);
    const answer = { command: 'requeue', changed: [{ id, box: 'inbox' }], refused: [], next: null };
    expect((await run(`${anyway} --json --dry-run`)).json()).toEqual({
      ...answer,
      dryRun: true,
      empty: false,
    });
    expect(await ask({ command: 'requeue', ids: [id], afterOnFailed: true })).toEqual({
      ...answer,
      dryRun: false,
    });
  });
});

describe('a purge of the inbox within its retention', () => {
  const purge = 'purge inbox --older-than 0';

  it.each(['', ' --yes'])(
    'is refused without --allow-duplicates, and no message runs twice:%s',
    async (flag) => {
      await receive('a', 'b');
      await work({ fulfils: true });
      expect(await run(purge + flag)).toMatchObject({
        code: 2,
        stderr: expect.stringMatching(/handled twice.*--allow-duplicates/),
      });
      await receive('a', 'b', 'c');
      await work({ fulfils: true });
      expect(await effects()).toEqual(['fulfilled a', 'fulfilled b', 'fulfilled c']);
    },
  );

  it('names the flag in a dry run, and purges with it', async () => {
    await receive('a');
    await work({ fulfils: true });
    expect(await run(`${purge} --dry-run`)).toMatchObject({
      code: 0,
      stderr: expect.stringContaining('--allow-duplicates'),
    });
    expect(await run(`${purge} --allow-duplicates --dry-run`)).toMatchObject({ code: 0, stderr: '' });
    expect((await run(`${purge} --allow-duplicates --yes`)).code).toBe(0);
    expect(await db.count('inbox')).toBe(0);
  });

  it.each(['purge outbox --older-than 0', 'purge inbox --older-than 30'])(
    '%s has no risk to name',
    async (line) => {
      expect((await run(line)).stderr).toMatch(/^relaybox: Really remove(?!.*twice)/);
    },
  );
});
