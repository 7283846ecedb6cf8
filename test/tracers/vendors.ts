import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';

export const vendorsFolder = join(import.meta.dirname, '.vendors');
const require = createRequire(join(vendorsFolder, 'package.json'));

/** What the test needs of a span, in any vendor's format. Ids are in hex. */
export interface Span {
  readonly id: string;
  readonly parent: string | undefined;
  readonly name: string;
  readonly messageId: string | undefined;
  readonly links: readonly string[];
  readonly error: string | undefined;
  readonly sql: string | undefined;
}

export interface Vendor {
  readonly name: string;
  /** Loaded before the service, as a layer would do it. */
  readonly preload: string;
  readonly banner: string;
  variables(collectorUrl: string): Record<string, string>;
  /** Reads the body of a request to the collector. */
  spansOf(body: Buffer): Span[];
}

interface DatadogSpan {
  span_id: bigint;
  parent_id: bigint;
  name: string;
  resource: string;
  meta: Record<string, string>;
}

const hex = (id: bigint) => id.toString(16).padStart(16, '0');

export const datadog: Vendor = {
  name: 'dd-trace',
  preload: require.resolve('dd-trace/init'),
  banner: /banner: "(.*)"/.exec(readFileSync('docs/guides/trace-messages.md', 'utf8'))?.[1] ?? '',
  variables: (collectorUrl) => ({
    DD_TRACE_AGENT_URL: collectorUrl,
    DD_TRACE_AGENT_PROTOCOL_VERSION: '0.4',
    DD_INSTRUMENTATION_TELEMETRY_ENABLED: 'false',
    DD_REMOTE_CONFIGURATION_ENABLED: 'false',
    DD_CRASHTRACKING_ENABLED: 'false',
    DD_RUNTIME_METRICS_ENABLED: 'false',
    DD_FEATURE_FLAGS_ENABLED: 'false',
    DD_TRACE_GIT_METADATA_ENABLED: 'false',
    DD_TRACE_STARTUP_LOGS: 'false',
  }),
  spansOf(body) {
    const traces: DatadogSpan[][] = require('@msgpack/msgpack').decode(body, { useBigInt64: true });
    return traces.flat().map(({ span_id, parent_id, name, resource, meta }) => ({
      id: hex(span_id),
      parent: hex(parent_id),
      name: resource,
      messageId: meta['messaging.message.id'],
      links: JSON.parse(meta['_dd.span_links'] ?? '[]').map((link: { span_id: string }) => link.span_id),
      error: meta['error.message'],
      sql: name === 'pg.query' ? resource : undefined,
    }));
  },
};

interface OtlpSpan {
  spanId: string;
  parentSpanId?: string;
  name: string;
  attributes?: { key: string; value: { stringValue?: string } }[];
  links?: { spanId: string }[];
  status?: { message?: string };
}

const attribute = (span: OtlpSpan, name: string) =>
  span.attributes?.find(({ key }) => key === name)?.value.stringValue;

export const openTelemetry: Vendor = {
  name: 'OpenTelemetry',
  preload: join(vendorsFolder, 'opentelemetry.cjs'),
  banner: '',
  variables: (collectorUrl) => ({ COLLECTOR_URL: collectorUrl }),
  spansOf(body) {
    const resources: { scopeSpans: { spans: OtlpSpan[] }[] }[] = JSON.parse(String(body)).resourceSpans;
    const spans = resources.flatMap(({ scopeSpans }) => scopeSpans).flatMap((scope) => scope.spans);
    return spans.map((span) => ({
      id: span.spanId,
      parent: span.parentSpanId,
      name: span.name,
      messageId: attribute(span, 'messaging.message.id'),
      links: (span.links ?? []).map(({ spanId }) => spanId),
      error: span.status?.message,
      sql: attribute(span, 'db.query.text'),
    }));
  },
};
