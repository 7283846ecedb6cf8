import { afterEach, expect, it } from 'vitest';
import { withCode } from '../../cli/errors.ts';
import { cli } from '../support/cli.ts';
import { type TdsReply, type TdsRequest, type TdsServer, tdsServer } from '../support/tds-server.ts';

// The CLI classifies SQL Server errors by number, because their texts are localised.

let server: TdsServer | undefined;
afterEach(async () => await server?.close());

async function status(answer: (request: TdsRequest) => TdsReply | undefined) {
  server = await tdsServer(answer);
  const url = `sqlserver://u:p@127.0.0.1:${server.port}/app?encrypt=false`;
  const { code, json } = await cli(['status', '--json', '--url', url]);
  return { exit: code, code: (json() as { readonly error: { readonly code: string } }).error.code };
}

const toLogin =
  (error: number) =>
  ({ kind }: TdsRequest) =>
    kind === 'login' ? { error } : undefined;
const toStatements =
  (error: number) =>
  ({ kind }: TdsRequest) =>
    kind === 'rpc' || kind === 'batch' ? { error } : undefined;

it('the CLI exits with 3 if SQL Server refuses the login or the database', async () => {
  const expected = { exit: 3, code: 'RELAYBOX_DATABASE_UNAVAILABLE' };
  expect(await status(toLogin(18456))).toEqual(expected);
  await server?.close();
  expect(await status(toLogin(4060))).toEqual(expected);
});

it('the CLI reports a schema error for a missing table or permission', async () => {
  const expected = { exit: 1, code: 'RELAYBOX_SCHEMA' };
  expect(await status(toStatements(208))).toEqual(expected);
  await server?.close();
  expect(await status(toStatements(229))).toEqual(expected);
});

it('a command on a schema without Relaybox names the migration, and advises no restore', async () => {
  server = await tdsServer((request) => (request.includes('[absent].[') ? { error: 208 } : undefined));
  const url = `sqlserver://u:p@127.0.0.1:${server.port}/app?encrypt=false`;
  const { stderr } = await cli(['status', '--schema', 'absent', '--url', url]);
  expect(stderr).toContain('relaybox migrate --schema absent');
  expect(stderr).not.toContain('restore');
});

/** An error in the shape that mssql throws. */
const refused = (number: number): Error =>
  Object.assign(new Error('verweigert'), { code: 'EREQUEST', number, originalError: new Error() });

it.each([
  [
    'RELAYBOX_DATABASE_UNAVAILABLE',
    'refused the connection',
    [18452, 18470, 18486, 18487, 18488, 40615, 40613, 916],
  ],
  ['RELAYBOX_SCHEMA', 'run "relaybox migrate', [207, 2760, 2812]],
  ['RELAYBOX_SCHEMA', 'migrate --check', [230, 262, 297, 300]],
])('SQL Server’s numbers for %s (%s)', (code, message, numbers) => {
  for (const number of numbers) {
    expect(withCode(refused(number)), String(number)).toMatchObject({
      code,
      message: expect.stringContaining(message),
    });
  }
});

it('other SQL Server errors pass through unchanged', () => {
  const error = refused(547);
  expect(withCode(error)).toBe(error);
});
