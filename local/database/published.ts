import { isUuid } from '../../shared/message/id.ts';
import { State } from '../../shared/message/message.ts';
import { connectAdmin } from './admin.ts';
import type { Service } from './database.ts';

/** What a service's outbox knows about some messages. */
export interface Known {
  /** Marked as Processed. Only a replay sends them again. */
  readonly published: readonly string[];
  /** The relay was stopped before it marked them, so it will send them again. */
  readonly unfinished: readonly string[];
}

const IDS_PER_QUERY = 1000;

/** Looks for these ids in a service's outbox. */
export async function findInOutbox(
  url: string,
  service: Service | undefined,
  ids: readonly string[],
): Promise<Known> {
  const admin = await connectAdmin(url, service);
  const published: string[] = [];
  const unfinished: string[] = [];
  const waiting = ids.filter(isUuid);
  const until = new Date().toISOString();
  try {
    while (waiting.length > 0) {
      const query = { box: 'outbox', ids: waiting.splice(0, IDS_PER_QUERY), until } as const;
      for (const row of await admin.operations.replays.select(query, IDS_PER_QUERY)) {
        const state = row.number('state');
        if (state === State.Processed) published.push(row.text('id'));
        else if (state !== State.Failed && state !== State.Discarded) unfinished.push(row.text('id'));
      }
    }
  } finally {
    await admin.end();
  }
  return { published, unfinished };
}
