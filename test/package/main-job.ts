import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { localAws, startSqs } from '../../local/stand-ins/sqs.ts';
import { createDatabase } from '../support/database.ts';
import { receiveRecords, useLocalCredentials } from '../support/topics.ts';
import { lambdaNode, run } from './outside.ts';

/** Writes `job.cjs` and `job.mjs` into a project. */
export function writeJob(project: string): void {
  const source = readFileSync('test/package/project/job.cjs.txt', 'utf8');
  writeFileSync(join(project, 'job.cjs'), source);
  writeFileSync(
    join(project, 'job.mjs'),
    source.replace(/const (.*) = require\((.*)\)/g, 'import $1 from $2'),
  );
}

/** Migrates, adds a message, relays it and receives it twice. It must be handled once. */
export async function expectMainJob(project: string, job: string, migrator = job): Promise<void> {
  useLocalCredentials();
  const [database, sqs] = await Promise.all([createDatabase(), startSqs()]);
  try {
    const queue = await sqs.createQueue('orders');
    const node = (...args: string[]) =>
      run(project, [...lambdaNode, ...args], {
        RELAYBOX_DATABASE_URL: database.url,
        RELAYBOX_SOURCE: 'shop',
        RELAYBOX_INBOX_SOURCE: 'shop',
        RELAYBOX_DESTINATIONS: JSON.stringify({ orders: { type: 'sqs', url: queue.url } }),
        AWS_ENDPOINT_URL: sqs.endpoint,
        AWS_REGION: localAws.region,
        AWS_ACCESS_KEY_ID: 'local',
        AWS_SECRET_ACCESS_KEY: 'local',
      });
    await database.pool.query('CREATE TABLE invoices (order_id text)');
    await node(migrator, 'migrate');
    await node(job, 'send');

    const event = JSON.stringify({ Records: await receiveRecords(sqs, queue) });
    await node(job, 'receive', event);
    await node(job, 'receive', event);
    expect((await database.pool.query('SELECT * FROM invoices')).rows).toEqual([{ order_id: 'A1' }]);
  } finally {
    await Promise.all([database.drop(), sqs.stop()]);
  }
}
