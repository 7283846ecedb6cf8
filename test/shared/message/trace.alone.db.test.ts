import { context, propagation, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { CompositePropagator, W3CBaggagePropagator, W3CTraceContextPropagator } from '@opentelemetry/core';
import {
  InMemorySpanExporter,
  type ReadableSpan,
  SimpleSpanProcessor,
  TracerProvider,
} from '@opentelemetry/sdk-trace';
import { afterAll, afterEach, describe, expect, onTestFinished, test } from 'vitest';
import { startEventBridge } from '../../../local/stand-ins/eventbridge.ts';
import { startSqs } from '../../../local/stand-ins/sqs.ts';
import { inboxHandlerFor } from '../../../shared/lambda/functions/inbox-handler.ts';
import { relayFor } from '../../../shared/lambda/functions/relay.ts';
import { sqsConsumerFor } from '../../../shared/lambda/functions/sqs-consumer.ts';
import type { HandlerOf } from '../../../shared/lambda/transaction/bound-handler.ts';
import type { SqsRecord } from '../../../shared/message/envelope/record.ts';
import { lambdaEngine } from '../../support/engine/lambda.ts';
import { receivingFunctions, recordOf } from '../../support/engine/receiving.ts';
import type { TestTx } from '../../support/engine/test-engine.ts';
import { receiveRecords, subscribedTopic, useLocalCredentials } from '../../support/topics.ts';

useLocalCredentials();
const { db, settings, ingest } = await receivingFunctions();
const sqs = await startSqs();
afterAll(() => sqs.stop());
afterEach(() => {
  for (const api of [trace, context, propagation]) api.disable();
});

/** Registers the SDK as an application would, and returns a way to find the one span with a name. */
function startTracing(): (prefix: string) => ReadableSpan {
  const exporter = new InMemorySpanExporter();
  trace.setGlobalTracerProvider(
    new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }),
  );
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
  propagation.setGlobalPropagator(
    new CompositePropagator({ propagators: [new W3CTraceContextPropagator(), new W3CBaggagePropagator()] }),
  );
  return (prefix) => {
    const spans = exporter.getFinishedSpans().filter(({ name }) => name.startsWith(prefix));
    expect(spans.length, prefix).toBe(1);
    return spans[0] as ReadableSpan;
  };
}

/** Relays the outbox through a broker, and returns what reaches the queue behind it. */
async function relayThrough(system: 'aws_sqs' | 'aws.sns' | 'aws.eventbridge'): Promise<SqsRecord[]> {
  const { topicArn, queue } = await subscribedTopic(sqs);
  const bridge = await startEventBridge({
    buses: ['events'],
    rules: [
      {
        bus: 'events',
        name: 'all',
        pattern: { source: ['shop'] },
        deliver: (event) => sqs.send(queue.name, event),
      },
    ],
  });
  onTestFinished(() => bridge.stop());
  const targets = {
    aws_sqs: { type: 'sqs', url: queue.url, fifo: false },
    'aws.sns': { type: 'sns', topicArn, fifo: false },
    'aws.eventbridge': { type: 'eventbridge', bus: 'events' },
  } as const;
  const endpoints = { sqs: sqs.endpoint, sns: sqs.endpoint, eventBridge: bridge.endpoint };
  await relayFor(lambdaEngine)({
    settings: { ...settings, source: 'shop', endpoints, destinations: { orders: targets[system] } },
  })({});
  return await receiveRecords(sqs, queue);
}

const caller = {
  traceparent: `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`,
  tracestate: 'vendor=1',
  baggage: 'tenant=acme',
};
const order = {
  destination: 'orders',
  messageType: 'order.placed',
  payload: 'private',
  correlationId: 'c-1',
};
const invoice = { destination: 'invoices', messageType: 'invoice.created', payload: {} };
const cloudEvent = (fields: object) =>
  recordOf({ specversion: '1.0', id: '1', source: '/', type: 'order.placed', ...fields });
const invoices = () =>
  db.rows('outbox', { destination: 'invoices' }, { columns: ['correlation_id', 'headers'] });

describe.each(['inboxHandler', 'sqsConsumer'])('%s', (kind) => {
  async function receive(records: SqsRecord[], handler: HandlerOf<unknown, TestTx>) {
    if (kind === 'sqsConsumer')
      return await sqsConsumerFor(lambdaEngine)({ settings }, handler)({ Records: records });
    await ingest({ Records: records });
    return await inboxHandlerFor(lambdaEngine)({ messageType: 'order.placed', settings }, handler)({});
  }

  test.each(['aws_sqs', 'aws.sns', 'aws.eventbridge'] as const)(
    'behind %s: every later span links to the add',
    async (system) => {
      const span = startTracing();
      const [id] = await context.with(propagation.extract(context.active(), caller), () => db.add([order]));
      let tenant: string | undefined;
      await receive(await relayThrough(system), async (_, { outbox }) => {
        tenant = propagation.getActiveBaggage()?.getEntry('tenant')?.value;
        await outbox.add(invoice);
      });

      const added = span('add orders');
      expect([added.kind, added.parentSpanContext?.spanId, added.attributes['messaging.message.id']]).toEqual(
        [SpanKind.PRODUCER, 'b'.repeat(16), id],
      );
      const later = [
        ['publish orders', 'send', SpanKind.CLIENT],
        ['process', 'process', SpanKind.CONSUMER],
        ['receive', 'receive', SpanKind.CLIENT],
      ] as const;
      for (const [name, type, spanKind] of later) {
        const { links, parentSpanContext, attributes, kind } = span(name);
        expect(links).toMatchObject([
          { context: { traceId: 'a'.repeat(32), spanId: added.spanContext().spanId } },
        ]);
        expect([parentSpanContext, kind]).toEqual([undefined, spanKind]);
        expect(attributes).toMatchObject({
          'messaging.operation.type': type,
          'messaging.message.id': id,
          'messaging.message.conversation_id': 'c-1',
        });
        expect(JSON.stringify(attributes)).not.toContain('private');
      }
      expect(span('publish').attributes['messaging.system']).toBe(system);
      expect(tenant).toBe('acme');
      const next = span('add invoices');
      expect(next.parentSpanContext).toEqual(span('process').spanContext());
      const traceparent = expect.stringContaining(next.spanContext().spanId);
      expect(await invoices()).toMatchObject([
        { correlation_id: 'c-1', headers: { ...caller, traceparent } },
      ]);
    },
  );

  test('a failed attempt marks its span without leaking secrets, and an invalid traceparent makes no link', async () => {
    const span = startTracing();
    await receive([cloudEvent({ traceparent: 'junk' })], () =>
      Promise.reject(new Error('postgres://app:hunter2@db')),
    );
    const { status, attributes, links } = span('process');
    expect([status.code, attributes['error.type'], links]).toEqual([SpanStatusCode.ERROR, 'failed', []]);
    expect(status.message).not.toContain('hunter2');
  });

  test('without an SDK, added messages inherit the correlation id and trace headers unless they set their own', async () => {
    await receive([cloudEvent({ ...caller, correlationid: 'c-1' })], (_, { outbox }) =>
      outbox.add([invoice, { ...invoice, correlationId: 'own', headers: { baggage: 'own=1' } }]),
    );
    expect(await invoices()).toMatchObject([
      { correlation_id: 'c-1', headers: caller },
      { correlation_id: 'own', headers: { ...caller, baggage: 'own=1' } },
    ]);
  });

  test('a sender cannot make add fail through what would be inherited', async () => {
    const hostile = { correlationid: '\u0001', baggage: 'x'.repeat(1_000_000), traceparent: 'x'.repeat(65) };
    await receive([cloudEvent(hostile)], (_, { outbox }) => outbox.add(invoice));
    expect(await invoices()).toEqual([{ correlation_id: null, headers: { 'relaybox-hops': '1' } }]);
  });
});

test('an unreadable record fails the receive span of an sqsConsumer', async () => {
  const span = startTracing();
  await sqsConsumerFor(lambdaEngine)({ settings }, () => {})({ Records: [recordOf('private')] });
  expect(span('receive').status).toEqual({
    code: SpanStatusCode.ERROR,
    message: expect.not.stringContaining('private'),
  });
});
