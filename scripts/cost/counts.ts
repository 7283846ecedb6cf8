import recorded from './counts.json' with { type: 'json' };

/** The ways from a commit to a handler. `by hand` is an outbox without Relaybox, for comparison. */
export const ROUTES = ['inboxHandler', 'sqsConsumer', 'inbox.add', 'by hand'] as const;

export type Route = (typeof ROUTES)[number];

/** Messages a second. */
export const RATES = [1, 10, 100] as const;

/** What a message takes on one route at one rate. Each count is a mean per message. */
export interface Usage {
  readonly route: Route;
  readonly rate: number;
  /** The size of the sample. */
  readonly messages: number;
  /** Without the producer's own. */
  readonly invocations: number;
  /** The invocations that were their function's first in a second. Lambda traces all of these. */
  readonly firstInSecond: number;
  /** Sends, receives and deletes, of messages and of wakes. */
  readonly queueCalls: number;
  /** The queue calls that publish messages. */
  readonly publishes: number;
  readonly roundTrips: number;
  /** What the functions write, without Lambda's own lines. */
  readonly logBytes: number;
  /** How long each function waits for the database and for queues. */
  readonly waitingMs: Readonly<Record<string, number>>;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

export interface Counts {
  /** What an idle sweep writes, in the function that writes the most. */
  readonly sweepLogBytes: number;
  readonly usage: readonly Usage[];
}

/** From the benchmark's everyday scenario. `npm run bench -- --docs` writes the file. */
export const counts = recorded as Counts;

export function usageOf(route: Route, rate: number, { usage }: Counts = counts): Usage {
  const found = usage.find((each) => each.route === route && each.rate === rate);
  if (!found) throw new Error(`The benchmark has no counts for ${route} at ${rate} messages a second`);
  return found;
}
