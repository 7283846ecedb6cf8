import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { localAws, startSqs } from '../../local/stand-ins/sqs.ts';
import { extract, withSources } from '../support/guides.ts';
import { createMigratedDatabase } from '../support/migrated.ts';

/** Its request sends the signal, and writes only after the host has stopped. */
const application = `
import { createServer } from 'node:http';
import { inboxHandler, withTransaction } from 'relaybox/postgres/lambda';
const orderPlaced = inboxHandler({ messageType: 'order.placed' }, async () => {});
const server = createServer(async (_, response) => {
  process.kill(process.pid, 'SIGTERM');
  await host.stopped;
  await withTransaction(({ tx }) => tx.query('SELECT 1'));
  response.setHeader('connection', 'close').end('answered');
});
await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
`;
const request = "console.log(await (await fetch('http://127.0.0.1:' + server.address().port)).text());";

test("the guide's web server finishes its request after SIGTERM, and ends without a warning", async () => {
  const db = await createMigratedDatabase();
  onTestFinished(() => db.drop());
  const file = `${extract('run-outside-lambda')}/server.ts`;
  writeFileSync(file, withSources(application) + readFileSync(file, 'utf8') + request);
  const child = spawn(process.execPath, [file], { env: { ...process.env, RELAYBOX_DATABASE_URL: db.url } });
  onTestFinished(() => void child.kill('SIGKILL'));
  const [stdout, stderr, [code]] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, 'exit'),
  ]);
  expect(code, stderr).toBe(0);
  expect(stdout).toContain('answered');
  expect(stderr).not.toContain('RelayboxWarning');
});

const withKnex = `import Knex from 'knex';
const knex = Knex({ client: 'pg', connection: process.env.RELAYBOX_DATABASE_URL });
await requestReport(knex, 'R1').finally(() => knex.destroy());`;

test.each([
  ['request-report.ts', "await requestReport('R1');"],
  ['request-with-knex.ts', withKnex],
])("the guide's %s stores a job, wakes its handler, and runs no worker", async (name, request) => {
  const db = await createMigratedDatabase();
  onTestFinished(() => db.drop());
  const sqs = await startSqs();
  onTestFinished(() => sqs.stop());
  const wakes = await sqs.createQueue('wakes');
  const file = `${extract('run-outside-lambda')}/${name}`;
  writeFileSync(file, request, { flag: 'a' });
  const env = {
    AWS_REGION: localAws.region,
    AWS_ACCESS_KEY_ID: 'local',
    AWS_SECRET_ACCESS_KEY: 'local',
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_ENDPOINT_URL: sqs.endpoint,
    RELAYBOX_DATABASE_URL: db.url,
    RELAYBOX_INBOX_WAKE_QUEUE_URLS: JSON.stringify({ 'report.due': wakes.url }),
  };
  await promisify(execFile)(process.execPath, [file], { env });
  const jobs = await db.pool.query('SELECT external_message_id, processed_at_utc FROM inbox_messages');
  expect(jobs.rows).toEqual([{ external_message_id: 'report/R1', processed_at_utc: null }]);
  expect(await sqs.bodies(wakes)).toHaveLength(1);
  expect((await db.pool.query('SELECT FROM relaybox_workers')).rowCount).toBe(0);
});
