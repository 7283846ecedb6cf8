import { expect, test, vi } from 'vitest';
import { SqsPublisher, sqsClient } from '../../../shared/publish/sqs.ts';
import { claimedMessage } from '../../support/messages.ts';

vi.mock('@aws-sdk/client-sqs', async (original) => ({
  ...(await original<object>()),
  SendMessageBatchCommand: class {},
}));

test("a message is published in an application's test that replaces the SDK's command", async () => {
  const endpoint = 'http://127.0.0.1';
  const send = async () => ({ Successful: [{ Id: '0', MessageId: '1' }] });
  const client = Object.assign(sqsClient({ endpoint }), { send });
  const publisher = new SqsPublisher({ client, url: `${endpoint}/1/orders`, fifo: false, source: 'shop' });
  const { entry } = publisher.prepare(claimedMessage());
  expect(await publisher.send([entry], new AbortController())).toMatchObject([{ kind: 'published' }]);
});
