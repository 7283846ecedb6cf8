import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { describe, expect, it } from 'vitest';
import { Cleanup } from '../../local/cleanup.ts';
import { closeNow, listenOnLoopback } from '../../local/http.ts';
import { local } from '../support/local.ts';

describe('npm run local: the whole system on this machine', () => {
  it("starts the example from a clone's build too", async () => {
    const { child, ended, says } = local(['--port', '0'], undefined, 'dist/cli/main.js');
    const [, url = ''] = await says(/curl -s (\S+) -d/);
    await fetch(url, { method: 'POST', body: '{"customer":"ada","item":"lamp","amountCents":1200}' });
    await says(/email-on-order-placed +order\.placed \S+ handled/);
    child.kill('SIGINT');
    expect(await ended).toBe(0);
  });

  it('an order placed over HTTP becomes an invoice and an email, and the way can be read', async () => {
    const { child, ended, says, output } = local(['--port', '0']);
    const [, databaseUrl = ''] = await says(/database +(postgres:\S+)/);
    const [, curlUrl = ''] = await says(/curl -s (\S+) -d/);
    const answer = await fetch(curlUrl, {
      method: 'POST',
      body: '{"customer":"ada","item":"lamp","amountCents":1200}',
    });
    expect(answer.status).toBe(201);
    const { orderId } = (await answer.json()) as { orderId: string };

    await says(/order\.placed \S+ → invoicing, emails/);
    await says(/invoice\.created \S+ → no rule matches/);
    await says(/email-on-order-placed +1 message from queue emails → done/);
    await says(/email-on-order-placed +order\.placed \S+ handled/);
    const client = new pg.Client({ connectionString: databaseUrl });
    await client.connect();
    for (const table of ['invoices', 'emails']) {
      const { rows } = await client.query(`SELECT order_id FROM ${table}`);
      expect(rows, table).toEqual([{ order_id: orderId }]);
    }
    await client.end();
    expect(output.text).toMatch(/place-order +POST \/orders → 201/);

    const refused = await fetch(curlUrl, { method: 'POST', body: '{"customer":""}' });
    expect(refused.status).toBe(400);

    child.kill('SIGINT');
    expect(await ended).toBe(0);
    await expect(fetch(curlUrl)).rejects.toThrow();
  });

  it('with --json a program gets its addresses in one line, and nothing else', async () => {
    const { child, ended, says } = local(['--port', '0', '--json']);
    let answer = '';
    child.stdout.on('data', (chunk) => {
      answer += String(chunk);
    });
    await says(/"eventBridge"/);
    const { http, database, ...rest } = JSON.parse(answer) as Record<string, string>;
    expect((await fetch(`${http}/orders`, { method: 'POST', body: '{"customer":""}' })).status).toBe(400);
    const client = new pg.Client({ connectionString: database });
    await client.connect();
    await client.end();
    const url = expect.stringMatching(/^http:\/\/127\.0\.0\.1:/);
    expect(rest).toMatchObject({ sqs: url, queues: { invoicing: url, emails: url }, eventBridge: url });
    child.kill('SIGINT');
    expect(await ended).toBe(0);
    expect(answer.trim().split('\n')).toHaveLength(1);
  });

  it('refuses a --localstack address that has no usable LocalStack', async () => {
    const health = ['<html>', '{"services":{"sqs":"running","sns":"disabled","events":"available"}}'];
    const server = createServer((_, response) => response.end(health.shift()));
    const url = `http://127.0.0.1:${await listenOnLoopback(server, 0)}`;
    const refusal = async (address: string) => {
      const { ended, output } = local(['--port', '0', '--localstack', address]);
      expect(await ended).toBe(2);
      return output.text;
    };
    expect(await refusal(url)).toContain('is not LocalStack');
    expect(await refusal(url)).toContain('does not offer sns.');
    await closeNow(server);
    expect(await refusal(url)).toContain(`Nothing answers at ${url}`);
    expect(await refusal(url.replace('http://', ''))).toContain('--localstack must be');
  });

  it('with --json it answers an error as the other commands do', async () => {
    const { ended, output } = local(['--json', '--port', 'http']);
    expect(await ended).toBe(2);
    const line = output.text.split('\n').find((each) => each.startsWith('{')) ?? '{}';
    expect(JSON.parse(line)).toEqual({
      error: { code: 'RELAYBOX_USAGE', message: expect.stringContaining('--port must be a whole number') },
    });
  });

  it('interrupted while it starts, it ends cleanly', async () => {
    const { child, ended, says, output } = local([]);
    await says(/Starting the database/);
    await sleep(300);
    child.kill('SIGINT');
    expect(await ended, output.text).toBe(0);
  });

  it('a port that is taken is named, with what to do', async () => {
    const other = createServer();
    const port = await listenOnLoopback(other, 0);
    const { ended, output } = local(['--port', String(port)]);
    expect(await ended).toBe(2);
    expect(output.text).toContain(
      `Port ${port} is already in use. Choose another port, for example with --port ${port + 1}`,
    );
    other.close();
  });
});

describe('local cleanup', () => {
  it('ends what was started in the opposite order, whatever fails, and what comes late at once', async () => {
    const ended: string[] = [];
    const cleanup = new Cleanup();
    cleanup.defer(async () => ended.push('first'));
    cleanup.defer(async () => {
      throw new Error('will not stop');
    });
    cleanup.defer(async () => ended.push('last'));
    await expect(cleanup.run()).rejects.toThrow('will not stop');
    expect(ended).toEqual(['last', 'first']);
    cleanup.defer(async () => ended.push('late'));
    expect(ended).toEqual(['last', 'first', 'late']);
  });
});
