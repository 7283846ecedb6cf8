import { join } from 'node:path';
import { expect } from 'vitest';
import { type AppDatabase, query } from '../../local/database/database.ts';
import { local } from '../support/local.ts';
import { outsideEnv, run } from './outside.ts';

/** `RELAYBOX_TEST_ORDERS=200` runs the job at its full size. */
export const ORDERS = Number(process.env['RELAYBOX_TEST_ORDERS'] ?? 24);

interface Addresses {
  readonly http: string;
  readonly databases: readonly (AppDatabase & { readonly url: string })[];
  readonly skipped: readonly string[];
}

export type RunningShop = Awaited<ReturnType<typeof startShop>>;

/** Starts `relaybox local` in a copy of `examples/shop`. Orders go to the stage `Staging`. */
export async function startShop(project: string, ...args: string[]) {
  const main = join(project, 'node_modules/relaybox/dist/cli/main.js');
  const running = local(['--port', '0', '--json', ...args], project, main, outsideEnv);
  const { http, databases, skipped }: Addresses = JSON.parse((await running.says(/^\{"http".*\}$/m))[0]);
  const urlOf = (stack: string): string =>
    databases.find(({ services }) => services[0]?.stack === stack)?.url ?? `no database for ${stack}`;
  const column = async (stack: string, sql: string): Promise<unknown[]> =>
    (await query('postgres', urlOf(stack), sql)).flatMap(Object.values);
  return {
    ...running,
    skipped,
    urlOf,
    column,
    eventually: (stack: string, sql: string) =>
      expect.poll(() => column(stack, sql), { timeout: 300_000, interval: 300 }),
    async order(orderId: string, card: string): Promise<number> {
      const body = JSON.stringify({ orderId, cents: 500, card });
      return (await fetch(`${http}/Staging-Orders-PlaceOrder`, { method: 'POST', body })).status;
    },
    async stop(): Promise<void> {
      running.child.kill('SIGINT');
      expect(await running.ended).toBe(0);
    },
  };
}

/** Sends all orders at once. Every third one's first payment fails, and each must get exactly one invoice. */
export async function expectOneInvoiceEach(shop: RunningShop): Promise<void> {
  const ids = Array.from({ length: ORDERS }, (_, index) => String(index + 1).padStart(6, '0'));
  const isFlaky = (id: string): boolean => Number(id) % 3 === 0;
  const began = performance.now();
  const statuses = await Promise.all(ids.map((id) => shop.order(id, isFlaky(id) ? 'flaky' : 'good')));
  expect(statuses).toEqual(ids.map(() => 202));
  await shop
    .eventually('Staging-Orders', "SELECT id FROM orders WHERE status = 'paid' ORDER BY 1")
    .toEqual(ids);
  const seconds = (performance.now() - began) / 1000;

  expect(await shop.column('Staging-Billing', 'SELECT order_id FROM invoices ORDER BY 1')).toEqual(ids);
  const retried = await shop.column(
    'Staging-Billing',
    "SELECT payload::json ->> 'orderId' FROM relaybox.inbox_messages WHERE attempts::text LIKE '%timed out%' ORDER BY 1",
  );
  expect(retried).toEqual(ids.filter(isFlaky));
  for (const stack of ['Production-Orders', 'Production-Billing'])
    expect(await shop.column(stack, 'SELECT id FROM relaybox.inbox_messages')).toEqual([]);
  expect(warningsOf(shop).filter((line) => !line.includes('The payment timed out'))).toEqual([]);
  console.log(
    `${ids.length} orders were paid in ${seconds.toFixed(1)} s, ${retried.length} of them at the second attempt.`,
  );
}

/**
 * Presses Ctrl-C while orders arrive, and runs the commands that the output gives for what was left in the queues.
 * Returns the orders that were accepted.
 */
export async function stopUnderTraffic(
  shop: RunningShop,
  project: string,
  prefix: string,
): Promise<string[]> {
  const accepted: string[] = [];
  let sent = 0;
  const customer = async (): Promise<void> => {
    for (;;) {
      const id = `${prefix}-${sent++}`;
      if ((await shop.order(id, 'good').catch(() => 0)) !== 202) return;
      accepted.push(id);
    }
  };
  const customers = [customer(), customer()];
  await shop
    .eventually('Staging-Billing', `SELECT count(*) > 0 FROM invoices WHERE order_id LIKE '${prefix}-%'`)
    .toEqual([true]);
  await shop.stop();
  await Promise.all(customers);
  const commands = shop.output.text.match(/npx relaybox replay .*/g) ?? [];
  const password = new URL(shop.urlOf('Staging-Orders')).password;
  for (const command of commands) await run(project, ['sh', '-c', command.replace('***', password)]);
  console.log(`Stopped after ${accepted.length} orders, and ran ${commands.length} printed commands.`);
  return accepted;
}

/** Leaves out the warning of a blocked event loop, because a process that waits for a core gets it too. */
export function warningsOf({ output }: Pick<RunningShop, 'output'>): string[] {
  const lines = output.text.match(/^.*(?:WARN|ERROR|FAILED|Warning|no rule matches).*$/gm) ?? [];
  return lines.filter((line) => !line.includes('The event loop was blocked'));
}
