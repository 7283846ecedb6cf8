import { useEffect, useState } from 'preact/hooks';
import type { Responses } from '../../../../shared/operations/operate.ts';
import type { ListedMessage } from '../../../../shared/operations/responses/index.ts';
import { newestFirst } from '../../../../shared/operations/wording/found.ts';
import type { Request } from '../../../target.ts';
import { ask, useApp } from '../api.ts';

/** A search stops after this many new matches, until the operator asks for more. */
const BATCH = 50;

export interface Progress {
  /** The request that this is the progress of. */
  readonly key: string;
  readonly messages: readonly ListedMessage[];
  /** The latest answer. */
  readonly page?: Responses['find'];
  /** The search runs until it has this many messages. */
  readonly wanted: number;
  readonly error?: string | undefined;
}

/** The last search, so that Back from one of its messages does not start it again. */
let kept: Progress | undefined;

/** Sends one bounded request after another, for as long as the view is open. */
export function useSearch(request: Request<'find'>, id: string | undefined) {
  const key = JSON.stringify([request, id, useApp().version]);
  const [last, setLast] = useState(kept);
  const progress: Progress = last?.key === key ? last : { key, messages: [], wanted: BATCH };
  const { messages, page, wanted, error } = progress;
  const running = page?.next !== null && messages.length < wanted && error === undefined;
  const update = (change: Partial<Progress>): void => {
    kept = { ...progress, ...change };
    setLast(kept);
  };
  useEffect(() => {
    if (!running) return;
    let current = true;
    ask({ ...request, limit: wanted - messages.length, after: page?.next }).then(
      (next) => current && update({ page: next, messages: newestFirst([...messages, ...next.messages]) }),
      (failure: Error) => current && update({ error: failure.message }),
    );
    return () => {
      current = false;
    };
  }, [key, page, running]);
  return {
    ...progress,
    running,
    stop: () => update({ wanted: 0 }),
    goOn: () => update({ wanted: messages.length + BATCH, error: undefined }),
  };
}
