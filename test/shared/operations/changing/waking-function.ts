/** The real maintain function behind Lambda's API. A real worker answers each of its wakes. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { onTestFinished, vi } from 'vitest';
import { seeded } from '../../../../local/demo/random.ts';
import { maintainFor } from '../../../../shared/lambda/functions/maintain.ts';
import { closeConnections } from '../../../../shared/lambda/runtime/connections.ts';
import { readSettings } from '../../../../shared/lambda/settings/environment.ts';
import type { Box } from '../../../../shared/operations/responses/index.ts';
import { fakeLambda } from '../../../support/cli.ts';
import { adminEngine } from '../../../support/engine/lambda.ts';
import type { EngineDatabase } from '../../../support/engine/test-engine.ts';
import { keyedBacklog } from './keyed-backlog.ts';

export async function wakingFunction(db: EngineDatabase) {
  let wakes = 0;
  /** Stands in for the wake queues. */
  const sqs = createServer(async (request, response) => {
    const { MessageBody } = JSON.parse(await text(request));
    wakes++;
    response.end(JSON.stringify({ MD5OfMessageBody: createHash('md5').update(MessageBody).digest('hex') }));
  });
  await once(sqs.listen(0, '127.0.0.1'), 'listening');
  const endpoint = `http://127.0.0.1:${(sqs.address() as AddressInfo).port}`;
  const maintain = maintainFor(adminEngine)({
    settings: readSettings({
      RELAYBOX_DATABASE_URL: db.url,
      AWS_ENDPOINT_URL_SQS: endpoint,
      RELAYBOX_WAKE_QUEUE_URL: `${endpoint}/000000000000/relay`,
      RELAYBOX_INBOX_WAKE_QUEUE_URLS: JSON.stringify({ 'order.placed': `${endpoint}/000000000000/handler` }),
    }),
  });

  /** It ends before the command gets its answer, so it runs all that the request has freed. */
  let worker: (() => Promise<void>) | undefined;
  const lambda = await fakeLambda(async (_, request) => {
    const before = wakes;
    const answer = await maintain(request);
    if (wakes > before) await worker?.();
    return answer;
  });

  return {
    env: lambda.env,
    /** How many wakes there were since `serve`. */
    wakes: () => wakes,
    /** Gives this test an empty backlog, whose worker the function wakes. */
    serve(box: Box) {
      for (const name of ['AWS_REGION', 'AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY'])
        vi.stubEnv(name, 'test');
      onTestFinished(() => void vi.unstubAllEnvs());
      const backlog = keyedBacklog(db, box, seeded(1));
      worker = backlog.work;
      wakes = 0;
      return backlog;
    },
    async stop(): Promise<void> {
      sqs.close();
      await lambda.stop();
      await closeConnections();
    },
  };
}
