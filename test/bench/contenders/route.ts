import { join } from 'node:path';
import type pg from 'pg';
import { bundle } from '../../../scripts/build-functions.ts';
import { environment } from '../everyday/environment.ts';
import { MODEL } from '../everyday/model.ts';
import { DEFAULT_MB } from '../lambda.ts';
import type { Stage } from '../programs/route/by-hand.ts';
import { type Bench, poolFor } from '../scenario.ts';
import { createEffects } from './effects.ts';
import {
  bundlePeer,
  bundleRelaybox,
  type RunBacklog,
  startProcess,
  temporaryFolder,
} from './worker-process.ts';

/** Ten requests a second each get a wake of their own, as they do by hand. */
const PRODUCER_PAUSE_MS = 100;

/** The names are Relaybox's, so that the same statements fill and check both sides. */
const TABLES_BY_HAND = `
  CREATE TABLE outbox_messages (n bigserial PRIMARY KEY, id uuid, destination text, message_type text, payload text,
    created_at_utc timestamptz DEFAULT now(), partition_key text, state integer DEFAULT 0);
  CREATE INDEX ON outbox_messages (n) WHERE state = 0;
  CREATE TABLE inbox_messages (n bigserial PRIMARY KEY, id text UNIQUE, message_type text, payload text,
    state integer DEFAULT 0);
  CREATE INDEX ON inbox_messages (n) WHERE state = 0`;

/** One version of the route, on a database of its own. */
export interface Side {
  readonly admin: pg.Pool;
  /** Starts one instance of a function, with its default memory. It reaches the database over the network. */
  start(stage: Stage): Promise<RunBacklog>;
}

/** The broker's endpoint, and the types that have a handler. */
export interface Stack {
  readonly endpoint: string;
  readonly messageTypes: readonly string[];
  /** Whether the relay's destination is a FIFO queue. */
  readonly fifo: boolean;
}

export async function createSide(
  bench: Bench,
  builtWith: 'Relaybox' | 'by hand',
  stack: Stack,
): Promise<Side> {
  const byHand = builtWith === 'by hand';
  const url = await bench.database({ empty: byHand });
  const admin = poolFor(bench, url);
  await createEffects(admin);
  if (byHand) await admin.query(TABLES_BY_HAND);

  async function start(stage: Stage): Promise<RunBacklog> {
    const folder = temporaryFolder(bench);
    if (byHand) bundlePeer('route/by-hand', join(folder, 'index.mjs'));
    else await bundleAsDeployed(stage, folder);
    const runtime = join(folder, 'runtime.mjs');
    bundlePeer('route/runtime', runtime);
    const variables = {
      ...variablesOf(bench.network.to(url), stack),
      STAGE: stage,
      PAUSE_MS: String(stage === 'producer' ? PRODUCER_PAUSE_MS : MODEL.triggerMs),
      AWS_LAMBDA_FUNCTION_MEMORY_SIZE: String(DEFAULT_MB[stage]),
    };
    return startProcess(bench, runtime, variables, DEFAULT_MB[stage]);
  }

  return { admin, start };
}

async function bundleAsDeployed(stage: Stage, folder: string): Promise<void> {
  if (stage === 'relay') await bundle('postgres', 'functions/outbox-relay/index.ts', folder);
  else if (stage === 'ingest') await bundle('postgres', 'functions/inbox-ingest/index.ts', folder, false);
  else bundleRelaybox(`route/${stage}`, folder);
}

/** Each type has a handler function of its own. A lease must outlast the runtime's long timeout. */
function variablesOf(url: string, { endpoint, messageTypes, fifo }: Stack): Record<string, string> {
  const queues = messageTypes.map((type) => [type, `${endpoint}/000000000000/${type}`]);
  const orders = { type: 'sqs', url: `${endpoint}/000000000000/orders${fifo ? '.fifo' : ''}` };
  return {
    ...environment(url, 'inboxHandler', messageTypes, endpoint),
    RELAYBOX_DESTINATIONS: JSON.stringify({ orders }),
    RELAYBOX_INBOX_WAKE_QUEUE_URLS: JSON.stringify(Object.fromEntries(queues)),
    RELAYBOX_MESSAGE_LEASE_SECONDS: '310',
  };
}
