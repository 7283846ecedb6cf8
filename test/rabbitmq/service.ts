import { execFile } from 'node:child_process';
import { globSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { expect } from 'vitest';
import { createMigratedDatabase } from '../support/migrated.ts';
import { tcpProxy } from '../support/tcp-proxy.ts';
import { startProgram } from './program.ts';

export type Service = Awaited<ReturnType<typeof startService>>;

/** A text in the publisher's source, and what replaces it. */
type Mistake = readonly [right: string, wrong: string];

const EXAMPLE = resolve('examples/rabbitmq');
const CUSTOMERS = 10;
const SOON = JSON.stringify({ firstSeconds: 1, factor: 1, maxSeconds: 1 });

/** Runs the example's `main.ts` in a process, on a database of its own. */
export async function startService(url: string, mistake?: Mistake) {
  const folder = mistake ? copyWith(mistake) : EXAMPLE;
  const database = await createMigratedDatabase();
  const proxy = await tcpProxy(database.url);
  const sql = async (text: string, values?: unknown[]) => (await database.pool.query(text, values)).rows;
  const count = async (rows: string): Promise<number> =>
    (await sql(`SELECT count(*)::int FROM ${rows}`))[0].count;
  const env = {
    NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'],
    AWS_EC2_METADATA_DISABLED: 'true',
    POWERTOOLS_METRICS_DISABLED: 'true',
    AMQP_URL: url,
    RELAYBOX_DATABASE_URL: proxy.url,
    RELAYBOX_RETRY: SOON,
    RELAYBOX_BREAKER: SOON,
  };
  await sql(readFileSync(join(EXAMPLE, 'tables.sql'), 'utf8'));
  const declare = () => promisify(execFile)(process.execPath, [join(folder, 'declare.ts')], { env });
  await declare();
  const program = startProgram(process.execPath, [join(folder, 'main.ts')], env);
  const orders: { customer: string; orderId: string }[] = [];

  return {
    ...program,
    url,
    database,
    proxy,
    sql,
    count,
    declare,
    unpublished: () => count('outbox_messages WHERE state <> 2'),
    handled: () => count('order_history'),
    /** Each order makes two messages: its own, and its handler's follow-up. */
    async place(amount: number) {
      for (let placed = 0; placed < amount; placed++) {
        const order = { customer: `Zoë ${orders.length % CUSTOMERS}`, orderId: String(orders.length) };
        orders.push(order);
        await sql(
          "SELECT relaybox_add('orders', 'order.placed', $1, partition_key => $2, correlation_id => $3)",
          [JSON.stringify(order), order.customer, order.orderId],
        );
      }
    },
    async expectEachOnceAndInOrder() {
      await expect.poll(this.handled).toBeGreaterThanOrEqual(orders.length * 2);
      await expect.poll(this.unpublished).toBe(0);
      const expected = orders.toSorted((a, b) => a.customer.localeCompare(b.customer));
      const history =
        'SELECT customer, order_id AS "orderId" FROM order_history WHERE step = $1 ORDER BY 1, position';
      for (const step of ['placed', 'invoiced']) expect(await sql(history, [step])).toEqual(expected);
    },
    /** Counts what the outbox calls published, and the inbox lacks. It first waits for a later order to pass the queue. */
    async lost() {
      await this.place(1);
      await expect.poll(() => count(`order_history WHERE order_id = '${orders.length - 1}'`)).toBe(2);
      return await count(
        'outbox_messages WHERE state = 2 AND id::text NOT IN (SELECT external_message_id FROM inbox_messages)',
      );
    },
    async remove() {
      await program.end('SIGKILL');
      await proxy.close();
      await database.drop();
      if (mistake) rmSync(folder, { recursive: true });
    },
  };
}

function copyWith([right, wrong]: Mistake): string {
  expect(readFileSync(join(EXAMPLE, 'publisher.ts'), 'utf8')).toContain(right);
  const folder = mkdtempSync(join(tmpdir(), 'relaybox-mistake-'));
  symlinkSync(resolve('node_modules'), join(folder, 'node_modules'));
  for (const file of globSync('*.ts', { cwd: EXAMPLE })) {
    const source = readFileSync(join(EXAMPLE, file), 'utf8');
    writeFileSync(
      join(folder, file),
      source.replace(right, wrong).replaceAll('../../shared', resolve('shared')),
    );
  }
  return folder;
}
