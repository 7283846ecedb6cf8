import { chmod, mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { namedConsumerWorker } from '../../shared/core/digest.ts';
import { cliMain, startNode } from '../support/cli.ts';
import { startConsoleProcess } from '../support/console.ts';
import { engine } from '../support/engine/engine.ts';
import { failedColumns, operatingOn } from '../support/engine/operations.ts';
import { daysAgo } from '../support/engine/values.ts';
import { tcpProxy } from '../support/tcp-proxy.ts';
import { button, inspect, pictured, see, watchedBrowser } from './browser.ts';

const db = await engine.createDatabase(pictured);
const { row, outboxRow } = operatingOn(db);
const network = await tcpProxy(db.url);
const running = await startConsoleProcess(['--url', network.url]);
const browser = await watchedBrowser();
beforeEach(() => db.clear());
afterAll(async () => {
  await running.stop();
  await network.close();
  await db.drop();
});

async function open(view: string, { url } = running) {
  const page = await browser.newPage();
  await page.goto(`${url}#${view}`);
  return page;
}

it('a second tab does not discard what the first has just requeued', async () => {
  const id = await row(failedColumns());
  const [first, second] = [await open('failed'), await open('failed')];
  await button(second, 'Discard this group').click();
  await second.getByLabel('Reason', { exact: true }).fill('obsolete');
  await see(second, 'Discard 1 message');
  await button(first, 'Requeue this group').click();
  await button(first, 'Requeue 1 message').click();
  await see(first, 'Requeued 1 message.');
  await button(second, 'Discard 1 message').click();
  await see(second, /Discarded \d/);
  expect((await outboxRow(id)).state).toBe(0);
  await see(second, '1 left unchanged: The message is no longer Failed.');
});

it('finds a message by the short id in its list, and says which workers it cannot vouch for', async () => {
  const id = await row({ destination: 'ordres' });
  await db.recordCycle(namedConsumerWorker('emails'));
  const page = await open('overview');
  await see(page, 'No relay');
  await see(page, /Not checked.*emails/);
  await page.getByRole('link', { name: 'ordres', exact: true }).click();
  const search = page.getByLabel('Find a message by id');
  await search.fill((await page.locator('.pick code').textContent()) ?? '');
  await search.press('Enter');
  await page.getByRole('link', { name: 'Follow', exact: true }).click();
  await see(page, id);
});

it('says when the database goes away, keeps what you typed, and recovers', async () => {
  await row();
  const page = await open('overview');
  await button(page, 'Pause orders').click();
  await page.getByLabel('Reason').fill('INC-12');
  network.down();
  onTestFinished(network.heal);
  await button(page, 'Pause').click();
  await page.getByRole('dialog').getByRole('alert').waitFor();
  await see(page, 'What you see may be out of date.');
  await see(page, 'Status unavailable');
  network.heal();
  await button(page, 'Pause').click();
  await see(page, /was paused by .*: INC-12/);
  // The slower checks answer after the finding.
  await page.locator('body:not(:has([role="alert"]))').waitFor();
  await button(page, 'Resume').click();
  await button(page.getByRole('dialog'), 'Resume').click();
  await see(page, 'Resumed orders.');
});

it('leads from a database finding to a command that fixes it', async () => {
  const sql = (postgres: string) => db.sql({ postgres, sqlserver: '' });
  await sql('ALTER TABLE outbox_messages SET (autovacuum_enabled = false)');
  await row();
  const page = await open('overview');
  await see(page, 'Autovacuum is off');
  expect(await page.locator('.findings li:not(:has(a, button))').allTextContents()).toEqual([]);
  await page.getByRole('link', { name: 'How to fix: vacuum' }).click();
  await button(page, 'Copy command').waitFor();
  await page.setViewportSize({ width: 1280, height: 420 });
  await inspect(page);
  await page.setViewportSize({ width: 375, height: 812 });
  await inspect(page);
  await button(page, 'Copy command').click();
  await see(page, 'Copied');
  await sql(await page.evaluate('navigator.clipboard.readText()'));
  await button(page, 'Check again').click();
  await see(page, 'Nothing left to fix here.');
});

it('leads from an unknown destination to its messages', async () => {
  await row({ destination: 'ordres', created_at_utc: daysAgo(1) });
  await db.recordCycle('outbox-relay');
  const page = await open('overview');
  await page.locator('.findings li', { hasText: 'unknown destination' }).getByRole('link').click();
  await see(page, 'Pending in the outbox · ordres');
});

it('shows the active filter, and no outdated group, while the database is slow', async () => {
  await row(failedColumns());
  const page = await open('overview');
  const link = page.getByRole('link', { name: 'See why: orders' });
  await link.waitFor();
  const unanswered = ['status'];
  await page.route(
    '**/requests',
    (route) => unanswered.includes(route.request().postDataJSON().command) || route.continue(),
  );
  await link.click();
  await button(page, 'Requeue this group').click();
  expect(await page.locator('option:checked').allTextContents()).toEqual(['Outbox: orders']);
  unanswered.push('groups');
  await button(page, 'Requeue 1 message').click();
  await see(page, 'Requeued 1 message.');
  expect(await button(page, 'Discard this group').count()).toBe(0);
});

it('folds the filters away on a phone, but says which are active', async () => {
  await row(failedColumns());
  const page = await open('failed?error=timeout');
  await page.setViewportSize({ width: 375, height: 812 });
  await see(page, 'No Failed messages here.');
  expect(await button(page, 'Apply').isVisible()).toBe(false);
  await button(page, 'Filters: timeout').click();
  await inspect(page);
  await page.getByRole('link', { name: 'Clear' }).click();
  await see(page, 'the queue refused it');
});

it('copies a payload exactly, and requeues an edited one', async () => {
  const payload = '{"id":9007199254740993,"note":"a, {b}: \\"c\\"","tags":[],"currency":"EURO"}';
  const page = await open(`message?id=${await row(failedColumns({ payload }))}`);
  await button(page, 'Show payload').click();
  await button(page, 'Copy payload').click();
  await see(page, 'Copied');
  expect(await page.evaluate('navigator.clipboard.readText()')).toBe(payload);
  await button(page, 'Edit and requeue').click();
  const editor = page.getByRole('textbox', { name: 'Payload' });
  await editor.fill((await editor.inputValue()).replace('EURO', 'EUR'));
  await page.getByLabel('Reason').fill('wrong currency');
  await button(page, 'Requeue 1 message').click();
  await see(page, 'Its new id is');
  expect(await db.rows('outbox', { state: 0 })).toMatchObject([{ payload: payload.replace('EURO', 'EUR') }]);
});

it('pages, jumps by local time, and asks before it risks a duplicate', async () => {
  await db.insertMany('outbox', Array(51).fill(failedColumns()));
  const old = await row(
    failedColumns({ created_at_utc: daysAgo(40), processed_at_utc: '2026-03-01T02:00:00Z' }),
  );
  const page = await open('messages?state=failed');
  await page.getByLabel('Destination or type').selectOption({ label: 'Outbox: orders' });
  await page.getByRole('link', { name: 'Next page' }).click();
  await see(page, /^2 messages/);
  await page.getByLabel('From').fill('2026-03-01T07:29');
  await page.getByLabel('To', { exact: true }).fill('2026-03-01T07:31');
  await button(page, 'Apply').click();
  await see(page, /^1 message/);
  expect(await page.getByTitle('2026-03-01 02:00:00.000 UTC').textContent()).toBe('1 Mar 2026, 07:30:00');
  await page.getByLabel(`Select ${old}`).check();
  await button(page, 'Requeue 1 selected').click();
  await page.getByLabel('older than the inbox retention').check();
  await button(page, 'Requeue 1 message').click();
  await see(page, 'No messages match.');
  expect(await db.rows('outbox', { state: 0 })).toMatchObject([{ id: old }]);
});

it("shows a sender's markup, control characters and huge fields as harmless text", async () => {
  const evil = `<img src=x onerror=alert(1)>\u202e${'W'.repeat(150)}`;
  const huge = evil + 'x'.repeat(900_000);
  const id = await db.insert('inbox', {
    state: 3,
    processed_at_utc: daysAgo(0),
    message_type: evil,
    last_error: huge,
    headers: { [evil]: huge },
  });
  for (const view of ['overview', 'failed', 'messages?state=failed', `message?id=${id}`]) {
    const page = await open(view);
    await page.setViewportSize({ width: 375, height: 812 });
    await inspect(page);
    const text = (await page.locator('main').textContent()) ?? '';
    expect(text).toContain('onerror=alert(1)>\\u202e');
    expect(text).not.toContain('\u202e');
    expect(text.length).toBeLessThan(15_000);
  }
});

it('offers no changes in read-only mode, and says when the console has ended', async () => {
  await row(failedColumns());
  const own = await startConsoleProcess(['--url', db.url, '--read-only']);
  onTestFinished(async () => void (await own.stop()));
  const page = await open('failed', own);
  await see(page, 'the queue refused it');
  expect(await page.getByRole('button').allTextContents()).toEqual(['Refresh', 'Apply']);
  await page.evaluate(() => location.assign('#messages?box=outbox&state=failed'));
  await page.locator('.messages .pick').waitFor();
  expect(await page.locator('.messages').getByRole('checkbox').count()).toBe(0);
  await own.stop();
  await button(page, 'Refresh').click();
  await see(page, 'The console has stopped.');
});

it.runIf(process.platform === 'linux')(
  'opens through a private file, hides its secrets from ps, and ends when idle although the page polls',
  async () => {
    const folder = await mkdtemp(join(tmpdir(), 'relaybox-'));
    onTestFinished(() => rm(folder, { recursive: true }));
    await writeFile(join(folder, 'xdg-open'), `#!/bin/sh\necho "$PPID $@" > ${folder}/opened\n`);
    await chmod(join(folder, 'xdg-open'), 0o700);
    const page = await browser.newPage();
    const terminal = {
      PATH: folder,
      DISPLAY: ':0',
      NODE_OPTIONS: '--import=data:text/javascript,process.stdout.isTTY=true',
    };
    const { ended } = startNode([cliMain(), 'console', '--url', db.url, '--idle', '15s'], terminal);
    const opened = () => readFile(join(folder, 'opened'), 'utf8');
    await expect.poll(opened, { timeout: 60_000 }).toMatch(/^\d+ \/\S+open\.html\n$/);
    const [pid, file = ''] = (await opened()).trim().split(' ');
    expect((await stat(file)).mode & 0o077).toBe(0);
    expect(await readFile(`/proc/${pid}/cmdline`, 'utf8')).not.toContain('postgres://');
    await page.goto(`file://${file}`, { waitUntil: 'commit' });
    await see(page, 'Nothing is pending or Failed.');
    expect(await ended).toMatchObject({ code: 0, stderr: expect.stringContaining('it was idle') });
    await expect(stat(file)).rejects.toThrow('ENOENT');
  },
);

it('keeps the line ends of an edited payload that is not JSON', async () => {
  const payload = 'MSH|a\rPID|EURO\r\nOBX|c\n';
  const page = await open(`message?id=${await row(failedColumns({ payload }))}`);
  await button(page, 'Edit and requeue').click();
  const editor = page.getByRole('textbox', { name: 'Payload' });
  await editor.fill((await editor.inputValue()).replace('EURO', 'EUR'));
  await page.getByLabel('Reason').fill('wrong currency');
  await button(page, 'Requeue 1 message').click();
  await see(page, 'Its new id is');
  expect(await db.rows('outbox', { state: 0 })).toMatchObject([{ payload: payload.replace('EURO', 'EUR') }]);
});
