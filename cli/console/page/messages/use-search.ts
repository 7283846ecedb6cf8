import { useEffect, useMemo, useState } from 'preact/hooks';
import type { Responses } from '../../../../shared/operations/operate.ts';
import type { FoundMessage } from '../../../../shared/operations/responses/index.ts';
import { newestFirst } from '../../../../shared/operations/wording/found.ts';
import type { Request } from '../../../target.ts';
import { useAging } from '../age.tsx';
import { ask, RETRY_MS, Unavailable, useApp } from '../api.ts';

/** A search stops after this many new matches, until the operator asks for more. */
const BATCH = 50;

export interface Progress {
  /** The request that this is the progress of, without its `since`. */
  readonly key: string;
  readonly since: string | undefined;
  /** Where a search of a shorter period has stopped. */
  readonly from?: string;
  /** When the search for the first of these messages began. */
  readonly askedAt: number;
  readonly messages: readonly FoundMessage[];
  /** The latest answer. */
  readonly page?: Responses['find'];
  /** The search runs until it has this many messages. */
  readonly wanted: number;
  readonly error?: Error | undefined;
}

export interface SearchState extends Pick<Progress, 'messages' | 'page'> {
  readonly error: string | undefined;
  readonly running: boolean;
  stop(): void;
  goOn(): void;
}

/** The last search, so that Back from one of its messages does not start it again. */
let kept: Progress | undefined;

/** A longer period goes on where the last search ended, and keeps its matches. */
function progressFor(key: string, since: string | undefined, last: Progress | undefined): Progress {
  const fresh = { key, since, askedAt: Date.now(), messages: [], wanted: BATCH };
  if (last?.key !== key) return fresh;
  if (last.since === since) return last;
  const from = last.page?.next === null ? last.page.searchedTo : null;
  if (from === null || since === undefined || Date.parse(since) >= Date.parse(from)) return fresh;
  const { askedAt, messages } = last;
  return { ...fresh, from, askedAt, messages, wanted: messages.length + BATCH };
}

/**
 * Sends one bounded request after another, for as long as the view is open. It goes on after an outage.
 * @param id undefined if the operator has followed a link, and has not asked for a search. That one stops once it has
 * covered the unfinished and Failed messages, because a day of history can have millions of payloads.
 */
export function useSearch(
  request: Request<'find'> & Pick<Progress, 'since'>,
  id: string | undefined,
): SearchState {
  const { since, ...rest } = request;
  const key = JSON.stringify([rest, id, useApp().version]);
  const [last, setLast] = useState(kept);
  const progress = useMemo(() => progressFor(key, since, last), [key, since, last]);
  useAging(progress.askedAt);
  const { from, messages, page, wanted, error } = progress;
  const running = page?.next !== null && messages.length < wanted && error === undefined;
  const update = (change: Partial<Progress>): void => {
    kept = { ...progress, ...change };
    setLast(kept);
  };
  const isAway = error instanceof Unavailable;
  useEffect(() => {
    let current = true;
    let loading = false;
    const load = async (isRetry: boolean): Promise<void> => {
      if (loading || (isRetry && document.hidden)) return;
      loading = true;
      const bounds = { until: from ?? request.until, limit: wanted - messages.length, after: page?.next };
      try {
        const next = await ask({ ...request, ...bounds }, isRetry);
        const all = newestFirst([...messages, ...next.messages]);
        const isEnough = !id && !since && next.searchedTo !== null && !page?.searchedTo;
        if (current) update({ page: next, messages: all, error: undefined, ...(isEnough && { wanted: 0 }) });
      } catch (failure) {
        if (current) update({ error: failure as Error });
      }
      loading = false;
    };
    if (running) void load(false);
    const retryTimer = isAway ? setInterval(() => load(true), RETRY_MS) : undefined;
    return () => {
      current = false;
      clearInterval(retryTimer);
    };
  }, [key, since, page, running, isAway]);
  return {
    ...progress,
    error: error?.message,
    running,
    stop: () => update({ wanted: 0 }),
    goOn: () => update({ wanted: messages.length + BATCH, error: undefined }),
  };
}
