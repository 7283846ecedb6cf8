import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import { handle } from '@hono/aws-lambda';
import type { APIGatewayProxyEvent } from 'aws-lambda';
import { Hono } from 'hono';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { FunctionHost } from '../../../local/processes/host.ts';
import { type HttpTrigger, startHttpTrigger } from '../../../local/triggers/http.ts';
import { LONG_MS } from '../../support/patience.ts';
import { toolPath } from '../../support/tools.ts';

const PARSER = '@aws-lambda-powertools/parser';
const schemas = createRequire(toolPath(PARSER))(`${PARSER}/schemas`);
const host = new FunctionHost({});
let http: HttpTrigger;

beforeAll(async () => {
  const entry = resolve('test/fixtures/echo-function.ts');
  await host.add({ name: 'echo', entry, env: {}, timeoutMs: LONG_MS });
  http = await startHttpTrigger({
    host,
    routes: [
      { key: 'ANY /http/{id}', functionName: 'echo' },
      { key: 'ANY /rest/{id}', functionName: 'echo', format: '1.0' },
      { key: 'URL /echo', functionName: 'echo' },
    ],
  });
});
afterAll(async () => {
  await http.stop();
  await host.stop();
});

async function eventOf(path: string, request?: RequestInit): Promise<APIGatewayProxyEvent> {
  return (await (await fetch(http.url + path, request)).json()) as APIGatewayProxyEvent;
}

describe.each([
  ['an HTTP API', '/http/7', 'APIGatewayProxyEventV2Schema'],
  ['a REST API', '/rest/7', 'APIGatewayProxyEventSchema'],
  ['a function URL', '/echo/7', 'LambdaFunctionUrlSchema'],
])('the event of %s', (_, path, schema) => {
  test.each([
    ['a bare request', '', {}],
    [
      'a body, a query and cookies',
      '?a=1&a=2',
      { method: 'POST', body: '{}', headers: { cookie: 'a=1; b=2' } },
    ],
  ])("passes Powertools' parser, for %s", async (_, query, request) => {
    expect(schemas[schema].safeParse(await eventOf(path + query, request)).error).toBeUndefined();
  });

  test("has the caller's agent, and the time in API Gateway's format", async () => {
    const { requestContext } = await eventOf(path, { headers: { 'user-agent': 'shop/1' } });
    expect(JSON.stringify(requestContext)).toContain('"userAgent":"shop/1"');
    expect(JSON.stringify(requestContext)).toMatch(/"\d\d\/[A-Z][a-z]{2}\/\d{4}(:\d\d){3} \+0000"/);
  });

  test('gives Hono the host with its port', async () => {
    const app = new Hono().all('*', (context) => context.text(new URL(context.req.url).host));
    expect(await handle(app)((await eventOf(path)) as never)).toMatchObject({ body: new URL(http.url).host });
  });
});

test("a REST API's path parameters stay encoded", async () => {
  expect((await eventOf('/rest/a%20b')).pathParameters).toEqual({ id: 'a%20b' });
});

describe('a file that was saved on Windows', () => {
  const text = '{"name":"Zoë €"}\r\n';

  test.each([
    ['UTF-8 with a mark', Buffer.from(`\uFEFF${text}`)],
    ['UTF-16', Buffer.from(`\uFEFF${text}`, 'utf16le')],
  ])('is read by /invoke, in %s', async (_, body) => {
    expect((await eventOf('/invoke/echo', { method: 'POST', body })).body).toBe(text.trim());
  });

  test.each([
    ['UTF-32', Buffer.from('fffe000031000000', 'hex')],
    ['UTF-16 without a byte-order mark', Buffer.from(text, 'utf16le').swap16()],
    ['Windows-1252', Buffer.from(text.replace('€', '\x80'), 'latin1')],
  ])('is refused with the reason, in %s', async (cause, body) => {
    const { message } = await eventOf('/invoke/echo', { method: 'POST', body });
    expect(message).toMatch(new RegExp(`${cause}.*Save it as UTF-8`));
  });

  test('reaches a route with its mark', async () => {
    expect((await eventOf('/http/7', { method: 'POST', body: `\uFEFF${text}` })).body).toBe(`\uFEFF${text}`);
  });
});
