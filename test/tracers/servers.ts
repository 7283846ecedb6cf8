import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { onTestFinished } from 'vitest';
import { startEventBridge } from '../../local/stand-ins/eventbridge.ts';
import { startSqs } from '../../local/stand-ins/sqs.ts';
import { subscribedTopic, useLocalCredentials } from '../support/topics.ts';
import type { Span, Vendor } from './vendors.ts';

/** A queue, and a topic and a bus that lead to it. */
export async function startBrokers() {
  useLocalCredentials();
  const sqs = await startSqs();
  onTestFinished(() => sqs.stop());
  const { topicArn, queue } = await subscribedTopic(sqs, { raw: true });
  const deliver = (event: string) => sqs.send(queue.name, event);
  const rules = [{ bus: 'events', name: 'all', pattern: { source: ['shop'] }, deliver }];
  const bridge = await startEventBridge({ buses: ['events'], rules });
  onTestFinished(() => bridge.stop());
  const targets = [
    { type: 'sqs', url: queue.url },
    { type: 'sns', topicArn },
    { type: 'eventbridge', bus: 'events' },
  ];
  return { sqs, bridge, queue, targets };
}

export async function startCollector(vendor: Vendor) {
  const spans: Span[] = [];
  const bodies: Buffer[] = [];
  const server = createServer({ keepAliveTimeout: 0 }, (request, response) => {
    const chunks: Buffer[] = [];
    request.on('data', (chunk) => chunks.push(chunk));
    request.on('end', () => {
      const body = Buffer.concat(chunks);
      bodies.push(body);
      if (request.url?.endsWith('/traces')) spans.push(...vendor.spansOf(body));
      response.end('{}');
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, spans, bodies };
}
