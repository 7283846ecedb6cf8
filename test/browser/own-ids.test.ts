import { randomUUID } from 'node:crypto';
import { afterAll, expect, it } from 'vitest';
import { startConsoleProcess } from '../support/console.ts';
import { engine } from '../support/engine/engine.ts';
import { inspect, lookUp, see, watchedBrowser } from './browser.ts';

const db = await engine.createDatabase();
const add = (id: string) =>
  db.insert('inbox', { external_message_id: id, message_type: 'charge', correlation_id: 'march-bills' });
const ids = [
  ...Array.from({ length: 20 }, (_, n) => `charge/${n}`),
  '<img src=x><b>bold</b>',
  'w'.repeat(64),
];
for (const id of ids) await add(id);
for (const middle of ['1', '2']) await add(`tenant/${'W'.repeat(90)}${middle}${'W'.repeat(90)}/end`);
await add('turned\u202eround');
const rowOfUuid = await add(randomUUID());

const running = await startConsoleProcess(['--url', db.url]);
const browser = await watchedBrowser();
afterAll(async () => {
  await running.stop();
  await db.drop();
});

it.for([
  ['a list', 'messages?box=inbox&state=pending'],
  ['the latest messages', 'messages'],
  ['search results', 'overview'],
  ['a trace', 'trace?id=march-bills'],
])('tells jobs of one type apart in %s, on a laptop and on a phone', async ([name, view]) => {
  const page = await browser.newPage();
  await page.goto(`${running.url}#${view}`);
  if (name === 'search results') await lookUp(page, 'march-bills');
  await see(page, 'charge/19');
  for (const width of [1280, 375]) {
    await page.setViewportSize({ width, height: 812 });
    await inspect(page);
    const shown = await page.locator('.pick code:visible').allInnerTexts();
    expect(new Set(shown).size).toBe(await db.count('inbox'));
    expect(shown).toEqual(expect.arrayContaining([...ids, 'turned\\u202eround']));
    expect(shown).toContain(name === 'a trace' ? rowOfUuid : `…${rowOfUuid.slice(-12)}`);
    expect(await page.locator('main :is(b, img)').count()).toBe(0);
  }
});
