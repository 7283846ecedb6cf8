import type { BrowserContext, Page, Route } from 'playwright-core';

/** The fields of a request that the tests tell apart. */
interface Sent {
  readonly command: string;
  readonly since?: unknown;
  readonly box?: string;
  readonly dryRun?: boolean;
}

type Matcher = (request: Sent) => boolean;

interface HeldRequest {
  answer(): Promise<void>;
  fail(): Promise<void>;
}

export interface StillPage {
  readonly page: Page;
  /** Moves the clock on. Each timer that is due fires once. */
  pass(seconds: number): Promise<void>;
  /** Waits until the page has read and shown every answer, except those that are held. */
  settle(): Promise<void>;
  /** From now on, these requests get no answer. They collect in the result. */
  hold(matches: Matcher): HeldRequest[];
  /** From now on, these requests fail. */
  fail(matches: Matcher): void;
  /** From now on, new requests are answered. */
  heal(): void;
}

/**
 * `Date.now` and the intervals move only with `pass`. Playwright's clock would also stop the frames and the timeouts,
 * on which Preact's effects and axe wait.
 */
const STILL_CLOCK = `{
  let now = Date.now(), lastId = 0;
  const intervals = new Map();
  Date.now = () => now;
  window.setInterval = (run, ms) => (intervals.set(++lastId, { run, ms, due: now + ms }), lastId);
  window.clearInterval = (id) => intervals.delete(id);
  window.passWithoutTimers = (ms) => { now += ms; };
  window.pass = (ms) => {
    now += ms;
    for (const interval of [...intervals.values()].filter(({ due }) => due <= now)) {
      interval.due = now + interval.ms;
      interval.run();
    }
  };
  const send = fetch;
  window.unanswered = 0;
  window.fetch = async (...request) => {
    unanswered++;
    try {
      const response = await send(...request);
      const body = await response.json();
      return Object.assign(response, { json: async () => body });
    } finally {
      unanswered--;
    }
  };
}`;

/** Preact runs effects in a task after the next frame. */
const AFTER_EFFECTS = `new Promise((done) =>
  requestAnimationFrame(() => requestAnimationFrame(() => setTimeout(() => done(unanswered)))))`;

/** A page whose clock and whose answers the test controls. */
export async function stillPage(browser: BrowserContext, url: string): Promise<StillPage> {
  const page = await browser.newPage();
  let rules: { matches: Matcher; handle(route: Route): unknown }[] = [];
  const unreleased = new Set<Route>();
  await page.addInitScript(STILL_CLOCK);
  await page.route('**/requests', (route) => {
    const rule = rules.find(({ matches }) => matches(route.request().postDataJSON()));
    return rule ? rule.handle(route) : route.continue();
  });
  const settle = async () => {
    // An answer may start another request, so one quiet look is not enough.
    for (let quiet = 0; quiet < 2;)
      quiet = (await page.evaluate(AFTER_EFFECTS)) === unreleased.size ? quiet + 1 : 0;
  };
  await page.goto(url);
  await page.getByRole('main').waitFor();
  await settle();
  return {
    page,
    settle,
    async pass(seconds) {
      await page.evaluate(`pass(${seconds * 1000})`);
      await settle();
    },
    hold(matches) {
      const held: HeldRequest[] = [];
      const handle = (route: Route) => {
        unreleased.add(route);
        const end = async (answer: Promise<void>) => {
          unreleased.delete(route);
          await answer;
          await settle();
        };
        held.push({ answer: () => end(route.continue()), fail: () => end(refuse(route)) });
      };
      rules.push({ matches, handle });
      return held;
    },
    fail: (matches) => void rules.push({ matches, handle: refuse }),
    heal() {
      rules = [];
    },
  };
}

function refuse(route: Route): Promise<void> {
  return route.fulfill({ status: 503, json: { error: { message: 'The database is away.' } } });
}
