import { once } from 'node:events';
import { Agent, createServer, type IncomingMessage, type ServerResponse, request as send } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { answerJson, closeNow, listenOnLoopback } from '../http.ts';

/** A request on its way to a broker, as rules see it. */
export interface GateRequest {
  /** Operation, e.g. `AWSEvents.PutEvents` or `AmazonSQS.SendMessageBatch`. */
  readonly target: string;
  readonly body: string;
  /** Includes the sender's `AWS_SDK_UA_APP_ID`. */
  readonly userAgent: string;
}

/** What happens to a matching request. */
export type Fault =
  /** Responds with this status, without calling the broker. */
  | { readonly kind: 'status'; readonly status: number }
  /** Responds 200 with an internal failure for each entry, without calling the broker. */
  | { readonly kind: 'entries' }
  /** Resets the connection, without calling the broker. */
  | { readonly kind: 'reset' }
  /** Calls the broker, then resets the connection instead of responding. */
  | { readonly kind: 'lost-reply' }
  /** Forwards the request after a delay. */
  | { readonly kind: 'delay'; readonly ms: number }
  /** Holds the request before or after the broker sees it. `until` decides how it continues. */
  | {
      readonly kind: 'hold';
      readonly until: () => Promise<'go on' | 'break off'>;
      readonly when: 'before' | 'after';
    };

/** Which requests a fault hits. */
export interface FaultRule {
  readonly fault: Fault;
  /** @default every request */
  readonly match?: (request: GateRequest) => boolean;
  /** The rule expires after this many hits. @default no limit */
  readonly times?: number;
  /** Called before each fault. */
  readonly onHit?: (request: GateRequest) => void;
}

/** A proxy in front of a broker that injects faults. */
export interface FaultGate {
  /** What clients use as the broker's endpoint. */
  readonly url: string;
  /** Adds a rule and returns a function that removes it. The first matching rule wins. */
  inject(rule: FaultRule): () => void;
  /** The broker is gone: connections break and new ones are refused. */
  down(): Promise<void>;
  /** The broker is back, at the same address. */
  up(): Promise<void>;
  stop(): Promise<void>;
}

/** Opens a gate on loopback in front of an endpoint. */
export async function openGate(endpoint: string): Promise<FaultGate> {
  const rules = new Set<FaultRule & { left: number }>();
  const agent = new Agent({ keepAlive: true });

  function decide(request: GateRequest): Fault | undefined {
    const rule = [...rules].find(({ left, match }) => left > 0 && (match?.(request) ?? true));
    if (!rule) return undefined;
    rule.left -= 1;
    rule.onHit?.(request);
    return rule.fault;
  }

  async function handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method, url: path, headers } = request;
    const body = await buffer(request);
    const fault = decide({
      target: String(headers['x-amz-target'] ?? ''),
      body: String(body),
      userAgent: headers['user-agent'] ?? '',
    });
    const brokenOff = async (when: 'before' | 'after') =>
      fault?.kind === 'hold' && fault.when === when && (await fault.until()) === 'break off';
    if (fault?.kind === 'status')
      return answerJson(response, fault.status, { __type: 'InternalFailure', message: 'Injected failure' });
    if (fault?.kind === 'entries') return answerJson(response, 200, everyEntryFailed(String(body)));
    if (fault?.kind === 'delay') await sleep(fault.ms);
    if (fault?.kind === 'reset' || (await brokenOff('before'))) return breakOff(response);
    if (response.destroyed) return;
    // A failure after the response has begun also ends the reading of its body, which reports it.
    const onward = send(endpoint, { agent, method, path, headers }).on('error', () => undefined);
    const [reply] = (await once(onward.end(body), 'response')) as [IncomingMessage];
    const answer = await buffer(reply);
    if (fault?.kind === 'lost-reply' || (await brokenOff('after'))) return breakOff(response);
    const { connection: _, 'transfer-encoding': __, ...kept } = reply.headers;
    response.writeHead(reply.statusCode ?? 502, { ...kept, 'content-length': answer.length }).end(answer);
  }

  const server = createServer((request, response) =>
    handle(request, response).catch(() => breakOff(response)),
  );
  const port = await listenOnLoopback(server, 0);
  return {
    url: `http://127.0.0.1:${port}`,
    inject(rule) {
      const entry = { ...rule, left: rule.times ?? Number.POSITIVE_INFINITY };
      rules.add(entry);
      return () => void rules.delete(entry);
    },
    down: () => closeNow(server),
    async up() {
      if (!server.listening) await listenOnLoopback(server, port);
    },
    stop: () => closeNow(server).then(() => agent.destroy()),
  };
}

/** One body in both SQS's and EventBridge's format. Each client reads its own fields. */
function everyEntryFailed(body: string): object {
  const { Entries: entries = [] } = JSON.parse(body) as { readonly Entries?: readonly { Id?: string }[] };
  const [code, message] = ['InternalFailure', 'Injected failure'];
  return {
    Successful: [],
    Failed: entries.map(({ Id }) => ({ Id, Code: code, Message: message, SenderFault: false })),
    FailedEntryCount: entries.length,
    Entries: entries.map(() => ({ ErrorCode: code, ErrorMessage: message })),
  };
}

function breakOff(response: ServerResponse): void {
  response.socket?.resetAndDestroy();
}
