import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { closeConnections, withTransaction } from '../../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../../shared/lambda/settings/environment.ts';
import { type ColdStart, coldStart } from '../contenders/cold-start.ts';
import { checkEffects, createEffects } from '../contenders/effects.ts';
import { messageType } from '../contenders/handlers.ts';
import { startPgBoss } from '../contenders/peers.ts';
import { type Bench, payload, poolFor, ratio, type Scenario } from '../scenario.ts';
import { startSecured } from '../stand-ins/secured.ts';

const WAKE = { Records: [{ messageId: '1', eventSource: 'aws:sqs', body: '{}' }] };

/** The CPU time of cold starts, with TLS and a secret. */
export const scenario: Scenario = async (bench) => {
  await producers(bench);
  await handlers(bench);
};

async function deployment(bench: Bench) {
  const folder = await mkdtemp(join(tmpdir(), 'relaybox-bench-'));
  bench.defer(() => rm(folder, { recursive: true }));
  const url = await bench.database();
  return { folder, url, admin: poolFor(bench, url), ...(await startSecured(bench, url, folder)) };
}

/** A producer, against the same calls made with bare clients. */
async function producers(bench: Bench): Promise<void> {
  const { folder, admin, environment, messages } = await deployment(bench);
  await admin.query('CREATE TABLE orders (id text)');

  function contender(program: string) {
    const start = coldStart(program, folder);
    const inits: number[] = [];
    async function invoke(): Promise<number> {
      const before = messages();
      const { init, invocation } = await start({ orderId: '1' }, environment);
      assert.equal(messages(), before + 1);
      inits.push(init);
      return invocation;
    }
    return { inits, invoke };
  }

  const [producer, clients] = [contender('cold-producer'), contender('cold-clients')];
  const first = await bench.compare(21, { producer: producer.invoke, clients: clients.invoke });
  bench.record(
    'costs',
    {
      "CPU of a cold producer's init": producer.inits,
      'CPU of its first invocation, with TLS and a secret': first.producer,
      'CPU of init with bare `pg`, SQS and Secrets Manager clients': clients.inits,
      'CPU of their first invocation': first.clients,
    },
    'ms',
  );
  const name = "CPU of a cold producer's first invocation, against bare clients";
  bench.goal(name, ratio(first.producer, first.clients), 'at most', 1.4);
}

/** A handler that is woken for one message, against pg-boss with one job. */
async function handlers(bench: Bench): Promise<void> {
  const { folder, url, admin, environment } = await deployment(bench);
  await createEffects(admin);
  const boss = await startPgBoss(bench, url, 1);
  await boss.createQueue('orders');
  const settings = readSettings({ RELAYBOX_DATABASE_URL: url });
  bench.defer(closeConnections);

  const message = { source: 'shop', messageType, payload: { ...payload, n: 0 } };
  const addMessage = () =>
    withTransaction(({ inbox }) => inbox.add({ ...message, id: randomUUID() }), { settings });
  const addJob = () => boss.send('orders', message.payload);
  const wakeQueues = JSON.stringify({ [messageType]: environment.RELAYBOX_WAKE_QUEUE_URL });
  const plain = { ...environment, RELAYBOX_INBOX_WAKE_QUEUE_URLS: wakeQueues };
  const mapped = { ...plain, NODE_OPTIONS: '--enable-source-maps' };

  const contender = (add: () => Promise<unknown>, start: ColdStart, env: NodeJS.ProcessEnv) => async () => {
    await add();
    const { init, invocation } = await start(WAKE, env);
    await checkEffects(admin, [0]);
    return init + invocation;
  };
  const [ours, theirs] = [coldStart('cold-handler', folder), coldStart('cold-pg-boss', folder)];
  const times = await bench.compare(11, {
    "CPU of a cold handler's init and first message, with TLS and a secret": contender(
      addMessage,
      ours,
      mapped,
    ),
    'The same without source maps': contender(addMessage, ours, plain),
    'The same with pg-boss, without source maps': contender(addJob, theirs, plain),
  });
  bench.record('costs', times, 'ms');
}
