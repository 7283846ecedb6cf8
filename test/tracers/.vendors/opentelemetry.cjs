// This does without NodeSDK, so no detector asks a cloud where the process runs.
const { context, propagation, trace } = require('@opentelemetry/api');
const { AsyncLocalStorageContextManager } = require('@opentelemetry/context-async-hooks');
const { W3CTraceContextPropagator } = require('@opentelemetry/core');
const { OTLPTraceExporter } = require('@opentelemetry/exporter-trace-otlp-http');
const { AwsInstrumentation } = require('@opentelemetry/instrumentation-aws-sdk');
const { PgInstrumentation } = require('@opentelemetry/instrumentation-pg');
const { BatchSpanProcessor, TracerProvider } = require('@opentelemetry/sdk-trace');

const patience = 120_000;
const exporter = new OTLPTraceExporter({
  url: `${process.env.COLLECTOR_URL}/v1/traces`,
  timeoutMillis: patience,
});
const processor = new BatchSpanProcessor({
  exporter,
  scheduledDelayMillis: 500,
  exportTimeoutMillis: patience,
});
trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [processor] }));
context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
propagation.setGlobalPropagator(new W3CTraceContextPropagator());
new AwsInstrumentation().enable();
new PgInstrumentation().enable();
