import { afterAll, expect, it } from 'vitest';
import { maintainFor } from '../../shared/lambda/functions/maintain.ts';
import { closeConnections } from '../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../shared/lambda/settings/environment.ts';
import { fakeLambda } from '../support/cli.ts';
import { startConsoleProcess } from '../support/console.ts';
import { engine } from '../support/engine/engine.ts';
import { adminEngine } from '../support/engine/lambda.ts';
import { addRenewal, pass, shopWith, sweep } from '../support/engine/removed-type.ts';
import { inspect, see, watchedBrowser } from './browser.ts';

const db = await engine.createDatabase();
const settings = readSettings({ RELAYBOX_DATABASE_URL: db.url, ...shopWith() });
const maintain = maintainFor(adminEngine)({ settings });
const lambda = await fakeLambda((_, event) => maintain(event));
const running = await startConsoleProcess(['--function', 'maintain'], lambda.env);
const browser = await watchedBrowser();
afterAll(async () => {
  await running.stop();
  await lambda.stop();
  await closeConnections();
  await db.drop();
});

it('names the delayed jobs of a removed type', async () => {
  await addRenewal(db);
  await sweep(db);
  await pass(db, 30);
  const page = await browser.newPage();
  await page.goto(running.url.href);
  await see(page, 'Handler removed');
  await see(page, 'this deployment no longer has a handler for this type');
  expect(await page.getByRole('alert').count()).toBe(0);
  await inspect(page);
});
