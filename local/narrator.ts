import { parseObject } from '../shared/message/envelope/json.ts';
import type { InvocationReport } from './processes/host.ts';
import type { AcceptedEvent } from './stand-ins/eventbridge.ts';

/** Prints the flow of messages, one line per step. */
export class Narrator {
  readonly #write: (line: string) => void;
  readonly #verbose: boolean;

  constructor(write: (line: string) => void, { verbose }: { readonly verbose: boolean }) {
    this.#write = write;
    this.#verbose = verbose;
  }

  invocation({ functionName, event, result, error, ms }: InvocationReport): void {
    const took = `${Math.round(ms)} ms`;
    const trigger = triggerOf(event);
    if (error) {
      const trace = this.#verbose ? error.trace : ownFrames(error.trace);
      this.#line(functionName, `${trigger} → FAILED after ${took}: ${trace || error.message}`);
      return;
    }
    // The metrics already show what a sweep or a wake did.
    if ((trigger === 'sweep' || trigger === 'woken') && !this.#verbose) return;
    this.#line(functionName, `${trigger} → ${outcomeOf(result)} (${took})`);
  }

  event({ bus, detailType, detail, rules, lost }: AcceptedEvent): void {
    const id = /"id":"([^"]+)"/.exec(detail)?.[1] ?? '';
    const where = lost
      ? 'LOST: there is no such bus'
      : rules.length > 0
        ? rules.join(', ')
        : 'no rule matches';
    this.#line(`bus ${bus}`, `${detailType} ${id} → ${where}`);
  }

  /** Shows a line that a function wrote. */
  log(functionName: string, line: string): void {
    if (this.#verbose) {
      this.#line(functionName, `│ ${line}`);
      return;
    }
    const said = inShort(line);
    if (said !== undefined) this.#line(functionName, said);
  }

  #line(who: string, what: string): void {
    this.#write(`${new Date().toISOString().slice(11, 23)}  ${who.padEnd(28)} ${what}`);
  }
}

function triggerOf(event: unknown): string {
  const { Records, requestContext } = (event ?? {}) as {
    Records?: { eventSourceARN?: string; body: string }[];
    requestContext?: { http?: { method: string; path: string }; httpMethod?: string; path?: string };
  };
  if (requestContext?.http) return `${requestContext.http.method} ${requestContext.http.path}`;
  if (requestContext?.httpMethod) return `${requestContext.httpMethod} ${requestContext.path}`;
  const first = Records?.[0];
  if (!Records || !first?.eventSourceARN) {
    const { sweep, 'detail-type': type } = Object(event);
    return sweep || type === 'Scheduled Event' ? 'sweep' : (type ?? 'invoked');
  }
  const queue = first.eventSourceARN.split(':').pop() ?? '';
  if (first.body.includes('wakeHops') || /wake/i.test(queue)) return 'woken';
  return `${Records.length} ${Records.length === 1 ? 'message' : 'messages'} from queue ${queue}`;
}

function outcomeOf(result: unknown): string {
  const { statusCode, body, batchItemFailures } = (result ?? {}) as {
    statusCode?: number;
    body?: string;
    batchItemFailures?: unknown[];
  };
  if (statusCode !== undefined) return `${statusCode} ${body ?? ''}`;
  if (batchItemFailures && batchItemFailures.length > 0) return `${batchItemFailures.length} not taken`;
  return 'done';
}

/** Metrics that add nothing to what is already shown. */
const unsaid: ReadonlySet<string> = new Set([
  'Claimed',
  'HandlerMs',
  'Added',
  'OldestDueAgeSeconds',
  'OldestTransactionAgeSeconds',
  'DeadRows',
  'TableBytes',
]);

/** Shortens a log line to its message and stack, and a metrics blob to its non-zero counts. */
function inShort(line: string): string | undefined {
  const blob = parseObject(line) ?? {};
  if (typeof blob['level'] === 'string') {
    const { level, message, destinations, messageId, stack = Object(blob['error']).stack } = blob;
    const { reason = Array.isArray(destinations) && destinations.join(', '), rowId: id = messageId } = blob;
    if (message === 'Applying a migration step') return undefined;
    const headline = `${level} ${message}${reason ? `: ${reason}` : ''}${id ? ` (id ${id})` : ''}`;
    return stack ? `${headline}\n${ownFrames(String(stack))}` : headline;
  }
  if (!('_aws' in blob)) return `│ ${line}`;
  const { CloudWatchMetrics } = (blob['_aws'] ?? {}) as {
    CloudWatchMetrics?: { Metrics: { Name: string }[] }[];
  };
  const figures = (CloudWatchMetrics ?? [])
    .flatMap(({ Metrics }) => Metrics.map(({ Name }) => Name))
    .filter((name) => !unsaid.has(name) && Number(blob[name]) > 0)
    .map((name) => `${name} ${blob[name]}`);
  return figures.length > 0 ? `${blob['lane'] ? `${blob['lane']}: ` : ''}${figures.join(', ')}` : undefined;
}

/** Drops the frames of Node.js and of libraries, unless there are no others. */
function ownFrames(stack: string): string {
  const own = stack.replace(/\n +at .*(node_modules|[( ]node:).*/g, '');
  return /\n +at .*:\d/.test(own) ? own : stack;
}
