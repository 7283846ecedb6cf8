import { randomUUID } from 'node:crypto';
import middy from '@middy/core';
import {
  createIngest,
  type HandlerContext,
  inboxHandler,
  sqsConsumer,
  transactional,
} from '../../shared/lambda/postgres/index.ts';
import { readSettings } from '../../shared/lambda/settings/environment.ts';
import { lambdaContext, sqsEvent } from '../../shared/testing/events.ts';
import { patience } from './patience.ts';

type Work = (tools: Pick<HandlerContext, 'tx' | 'outbox'>) => Promise<unknown>;

/** The three ways to get a `tx` from Relaybox. `run` resolves to whether the work was committed. */
export function entries(url: string): { readonly name: string; run(work: Work): Promise<boolean> }[] {
  const settings = readSettings({ RELAYBOX_DATABASE_URL: url, RELAYBOX_INBOX_SOURCE: 'test' });
  return [
    {
      name: 'transactional',
      run(work) {
        const handler = middy()
          .use(transactional({ settings }))
          .handler((_, { relaybox }) => work(relaybox));
        return handler({}, lambdaContext({ timeoutSeconds: patience.testTimeout / 1000 })).then(
          () => true,
          () => false,
        );
      },
    },
    {
      name: 'inboxHandler',
      async run(work) {
        const messageType = randomUUID();
        await createIngest({ settings })(sqsEvent({ messageType, payload: {} }));
        const report = await inboxHandler({ messageType, settings, maxRetries: 0 }, (_, tools) =>
          work(tools),
        )({});
        return 'handled' in report && report.handled === 1;
      },
    },
    {
      name: 'sqsConsumer',
      async run(work) {
        const response = await sqsConsumer({ settings }, (_, tools) => work(tools))(
          sqsEvent({ messageType: 'any', payload: {} }),
        );
        return response.batchItemFailures.length === 0;
      },
    },
  ];
}
