import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import axe from 'axe-core';
import { type BrowserContext, chromium, type Locator, type Page } from 'playwright-core';
import { afterAll, afterEach, expect, inject } from 'vitest';
import { sharp } from '../.tools/sharp.ts';
import { patience } from '../support/patience.ts';

declare module 'vitest' {
  export interface ProvidedContext {
    screenshots: boolean;
  }
}

/** The screenshots show the database's name. */
export const pictured = inject('screenshots') ? { name: 'shop' } : {};

function findChromium(): string {
  const names = ['chromium', 'chromium-browser', 'google-chrome'];
  const onPath = (process.env['PATH'] ?? '')
    .split(delimiter)
    .flatMap((folder) => names.map((name) => join(folder, name)));
  const found = process.env['CHROMIUM'] ?? onPath.find(existsSync);
  if (!found)
    throw new Error('Chromium is not on the PATH. Install it, or set CHROMIUM to a Chrome executable.');
  return found;
}

/** A browser for one test file. A script error, a CSP violation or a request to another host fails the test. */
export async function watchedBrowser({ timezoneId = 'Asia/Kolkata' } = {}): Promise<BrowserContext> {
  const browser = await chromium.launch({
    executablePath: findChromium(),
    args: ['--disable-gpu', '--disable-quic'],
  });
  const context = await browser.newContext({
    viewport: { width: 1280, height: 800 },
    locale: 'en-GB',
    timezoneId,
    permissions: ['clipboard-read', 'clipboard-write'],
  });
  // A wait ends before its test does, so that the error names the missing element.
  context.setDefaultTimeout(patience.testTimeout / 2);
  const faults: string[] = [];
  await context.exposeFunction('reportFault', (fault: string) => faults.push(fault));
  await context.addInitScript(
    "addEventListener('securitypolicyviolation', (event) => reportFault(event.violatedDirective))",
  );
  context.on('weberror', (error) => faults.push(String(error.error())));
  context.on(
    'request',
    (request) => /^(http:\/\/127\.0\.0\.1:|file:|data:)/.test(request.url()) || faults.push(request.url()),
  );
  afterEach(async () => {
    await Promise.all(context.pages().map((page) => page.close()));
    expect(faults.splice(0)).toEqual([]);
  });
  afterAll(() => browser.close());
  return context;
}

export const see = (page: Page, text: string | RegExp) => page.getByText(text).first().waitFor();
export const button = (within: Page | Locator, name: string) =>
  within.getByRole('button', { name, exact: true });

export const link = (within: Page | Locator, name: string) => within.getByRole('link', { name, exact: true });

export async function lookUp(page: Page, text: string): Promise<void> {
  await page.getByRole('searchbox').fill(text);
  await page.keyboard.press('Enter');
}

export const hasFocus = (target: Locator) => target.evaluate((element) => element.matches(':focus'));

/** Reaches an element with the Tab key alone. */
export async function tabTo(target: Locator): Promise<void> {
  await target.waitFor();
  for (let presses = 0; presses < 100; presses++) {
    if (await hasFocus(target)) return;
    await target.page().keyboard.press('Tab');
  }
  throw new Error(`The Tab key does not reach ${target}`);
}

export async function enter(target: Locator): Promise<void> {
  await tabTo(target);
  await target.page().keyboard.press('Enter');
}

/** The package contains the screenshots, and 256 colours make them less than half as large. */
async function saveScreenshot(page: Page, name: string, fullPage: boolean): Promise<void> {
  const screenshot = await page.screenshot({ fullPage, caret: 'initial' });
  await sharp(screenshot).png({ palette: true, effort: 10 }).toFile(`docs/images/console-${name}.png`);
}

/** Waits for the view to load, checks it with axe and for sideways overflow, and, with `--update`, saves a named view for the docs. */
export async function inspect(page: Page, name?: string, fullPage = true): Promise<void> {
  await page.locator('main:not(:has(.loading))').waitFor();
  if (name && inject('screenshots')) await saveScreenshot(page, name, fullPage);
  if (!(await page.evaluate('"axe" in window'))) await page.evaluate(axe.source);
  const { violations } = await page.evaluate<axe.AxeResults>("axe.run({ resultTypes: ['violations'] })");
  expect.soft(violations.map(({ id, nodes }) => `${id}: ${nodes[0]?.html}`)).toEqual([]);
  const overflowing = await page.evaluate(
    "[...document.querySelectorAll('html, .card, dialog')].filter((e) => e.scrollWidth > e.clientWidth).map((e) => e.textContent.slice(0, 40))",
  );
  expect.soft(overflowing).toEqual([]);
}

/** Inspects the view on a laptop and on a phone, in both themes. */
export async function inspectEveryLook(page: Page): Promise<void> {
  for (const width of [1280, 375]) {
    await page.setViewportSize({ width, height: 812 });
    for (const colorScheme of ['light', 'dark'] as const) {
      await page.emulateMedia({ colorScheme });
      await inspect(page);
    }
  }
}
