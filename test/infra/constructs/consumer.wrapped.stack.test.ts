/** A deployed consumer whose wrapper forgets to return the failed records. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { App, CfnElement } from 'aws-cdk-lib';
import { expect, onTestFinished, test } from 'vitest';
import { startSqs } from '../../../local/stand-ins/sqs.ts';
import { QueueTrigger } from '../../../local/triggers/queue.ts';
import { withSources } from '../../support/guides.ts';
import { pagesOf } from '../../support/infra/alarm-evaluator.ts';
import { invokeBare } from '../../support/infra/bare-process.ts';
import { part, relayboxIn } from '../../support/infra/checked-app.ts';
import { alarmsOf } from '../../support/infra/monitoring-parts.ts';
import { createMigratedDatabase } from '../../support/migrated.ts';
import { LONG_MS } from '../../support/patience.ts';
import { scratchFolder } from '../../support/scratch.ts';
import { until } from '../../support/until.ts';

const entryOf = (call: string) => `import { sqsConsumer } from 'relaybox/postgres/lambda';
  const mapping = ({ body }) => ({ id: body, messageType: 'due', payload: body });
  const consume = sqsConsumer({ mapping, raw: true }, ({ id }, { tx }) => tx.query('INSERT INTO notes VALUES ($1)', [id]));
  export const handler = async (event, context) => { ${call}; };`;

/** Synthesises a consumer whose wrapper is this statement. */
function synthesised(call: string) {
  const entry = join(scratchFolder(), 'audit.ts');
  writeFileSync(entry, withSources(entryOf(call)));
  const parts = part();
  const relaybox = relayboxIn(parts, { inboxes: [], monitoring: {} });
  const consumer = relaybox.addConsumer('Audit', { source: 'shop', entry });
  const { directory, stacks } = (parts.stack.node.root as App).synth();
  const { Resources } = stacks[0]?.template ?? expect.fail();
  const idOf = (construct?: { node: { defaultChild?: unknown } }) =>
    parts.stack.getLogicalId(construct?.node.defaultChild as CfnElement);
  const { S3Key } = Resources[idOf(consumer.function)].Properties.Code;
  const { deadLetterTargetArn, maxReceiveCount } = Resources[idOf(consumer.queue)].Properties.RedrivePolicy;
  const [deadLetterId] = deadLetterTargetArn['Fn::GetAtt'];
  const alarm = Object.values(alarmsOf(parts.stack)).find((each) =>
    JSON.stringify(each).includes(deadLetterId),
  );
  const metric = `${deadLetterId.slice(0, -8)} ApproximateNumberOfMessagesVisible`;
  return {
    bundle: join(directory, `asset.${S3Key.replace('.zip', '')}`),
    maxReceiveCount,
    /** The minutes at which the template's alarm pages, with so many records in the dead-letter queue. */
    pagesAt: (records: number) => pagesOf(alarm ?? expect.fail(), { [metric]: () => records }, 30),
  };
}

test('its failed record stays, sets off an alarm, and runs once after the repair that the log names', async () => {
  const [db, broker] = await Promise.all([createMigratedDatabase(), startSqs()]);
  onTestFinished(() => Promise.all([db.drop(), broker.stop()]).then(() => undefined));
  await db.pool.query("CREATE TABLE notes (note text CONSTRAINT refusal CHECK (note <> 'private'))");
  const notes = async () =>
    (await db.pool.query('SELECT note FROM notes ORDER BY 1')).rows.map(({ note }) => note);

  const first = synthesised('await consume(event, context)');
  const dead = await broker.createQueue('dead');
  const deadLetter = { queue: dead, maxReceiveCount: first.maxReceiveCount };
  const queue = await broker.createQueue('audit', { visibilitySeconds: 0, deadLetter });

  /** Plays Lambda until the queue is empty. Returns what each invocation wrote to stderr. */
  async function drain(bundle: string): Promise<string[]> {
    const logs: string[] = [];
    const env = {
      RELAYBOX_DATABASE_URL: db.url,
      RELAYBOX_INBOX_SOURCE: 'shop',
      POWERTOOLS_LOG_LEVEL: 'SILENT',
    };
    const alone = scratchFolder();
    async function invoke(_name: string, event: unknown): Promise<unknown> {
      const { result, error, stderr } = await invokeBare({ bundle, alone, event, env, remainingMs: LONG_MS });
      logs.push(stderr);
      if (error) throw new Error(error);
      return result;
    }
    const trigger = new QueueTrigger({
      host: { invoke },
      functionName: 'Audit',
      queue,
      endpoint: broker.endpoint,
    });
    await until(
      () => broker.bodies(queue),
      (left) => left.length === 0,
    ).finally(() => trigger.stop());
    return logs;
  }

  for (const body of ['fine', 'private']) await broker.send(queue.name, body);
  const [log = ''] = await drain(first.bundle);
  expect(await notes()).toEqual(['fine']);
  const kept = await broker.bodies(dead);
  expect(kept).toEqual(['private']);
  expect(first.pagesAt(0)).toEqual([]);
  expect(first.pagesAt(kept.length)).toHaveLength(1);

  // One line of JSON.
  const { message } = JSON.parse(log);
  expect(log).not.toContain('private');
  const repaired = synthesised(/as in "(.*)"/.exec(message)?.[1] ?? '');
  await db.pool.query('ALTER TABLE notes DROP CONSTRAINT refusal');
  for (const body of [...kept, ...kept]) await broker.send(queue.name, body);
  expect((await drain(repaired.bundle)).join('')).toBe('');
  expect(await notes()).toEqual(['fine', 'private']);
});
