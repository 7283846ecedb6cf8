import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { cli } from '../support/cli.ts';

const ID = '0194b6d0-0000-7000-8000-000000000001';
const discard = ['discard', ID, '--reason', 'junk'];

const reset = (response: ServerResponse) => response.socket?.resetAndDestroy();
const error = (status: number, type: string) => (response: ServerResponse) =>
  response.writeHead(status, { 'x-amzn-errortype': type }).end('{}');

/** Runs a command against a Lambda whose first invocation goes wrong. */
async function afterTrouble(args: string[], trouble: (response: ServerResponse) => unknown) {
  let invocations = 0;
  const server = createServer(async (request, response) => {
    const { command } = JSON.parse(await text(request));
    if (++invocations === 1) return trouble(response);
    response.end(JSON.stringify({ command, changed: [{ id: ID, box: 'inbox' }], refused: [], next: null }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const run = await cli([...args, '--function', 'maintain'], {
    AWS_ENDPOINT_URL_LAMBDA: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    AWS_REGION: 'eu-central-1',
    AWS_ACCESS_KEY_ID: 'test',
    AWS_SECRET_ACCESS_KEY: 'test',
    AWS_EC2_METADATA_DISABLED: 'true',
  });
  return { ...run, invocations };
}

it.each([
  ['a discard after a reset', [...discard, '--yes'], reset],
  ["a discard after an error of Lambda's own", [...discard, '--yes'], error(500, 'ServiceException')],
  ['a resume after a reset', ['resume', '--type', 'pay'], reset],
  ['a migration after a reset', ['migrate'], reset],
])('does not repeat %s, and says that it may have been made', async (_, args, trouble) => {
  const { code, stdout, stderr, invocations } = await afterTrouble(args, trouble);
  expect({ code, stdout, invocations }).toEqual({ code: 3, stdout: '', invocations: 1 });
  expect(stderr).toContain('The change may have been made');
});

it.each([
  ['a dry run after a reset', '--dry-run', reset],
  ['a discard after a throttle', '--yes', error(429, 'TooManyRequestsException')],
])('repeats %s', async (_, flag, trouble) => {
  expect(await afterTrouble([...discard, flag], trouble)).toMatchObject({ code: 0, invocations: 2 });
});
