import { createContext, type VNode } from 'preact';
import { useContext, useEffect, useRef, useState } from 'preact/hooks';
import type { Responses } from '../../../shared/operations/operate.ts';
import type { Request } from '../../target.ts';
import type { About } from '../server.ts';

type Command = keyof Responses;

export interface App {
  readonly about: About;
  /** Goes up after each change and on Refresh. Every view reloads then. */
  readonly version: number;
  /** Opens a dialog. */
  open(dialog: VNode): void;
  /** Closes the dialog. After a change, pass its result to announce it and reload. */
  close(result?: string): void;
}

export const AppContext = createContext({} as App);
export const useApp = () => useContext(AppContext);

/** Polling alone must not keep the console alive, so each request says whether the operator did anything. */
let active = true;
for (const event of ['pointerdown', 'keydown', 'wheel']) {
  addEventListener(
    event,
    () => {
      active = true;
    },
    { passive: true },
  );
}

/** The maintain function is too old for the request. */
class NotOffered extends Error {}

/** Sends the same request as the command line. */
export async function ask<Name extends Command>(
  request: Request<Name>,
  poll = false,
): Promise<Responses[Name]> {
  const headers = {
    'content-type': 'application/json',
    ...(poll && !active && { 'x-relaybox-idle': 'true' }),
  };
  active = false;
  const response = await fetch('requests', { method: 'POST', headers, body: JSON.stringify(request) }).catch(
    () => null,
  );
  if (!response || response.status === 401)
    throw new Error('The console has stopped. Run "relaybox console" again and open the new link.');
  if (response.status === 413) throw new Error('The request is too large.');
  const body = await response.json();
  if (response.status === 501) throw new NotOffered(body.error.message);
  if (!response.ok) throw new Error(body.error.message);
  return body;
}

export interface Answer<Data> {
  /** After an error, this is the last answer that arrived. */
  readonly data?: Data;
  readonly error?: string;
  /** The error says that the maintain function is too old for the request. */
  readonly notOffered?: boolean;
}

/**
 * Loads a request, and reloads it every `everyMs` while the tab is visible. A null request loads nothing.
 * @param isHeld skips a reload if it returns true
 */
export function useAsk<Name extends Command>(
  request: Request<Name> | null,
  everyMs?: number,
  isHeld?: () => boolean,
): Answer<Responses[Name]> {
  const { version } = useApp();
  // After a change, an old list would offer actions on messages that are gone. Only polled views keep their data.
  const key = JSON.stringify([request, everyMs ? null : version]);
  const [state, setState] = useState<Answer<Responses[Name]> & { key?: string }>({});
  const held = useRef(isHeld);
  held.current = isHeld;
  useEffect(() => {
    let current = true;
    let loading = false;
    const load = async (poll: boolean) => {
      if (!request || loading || (poll && document.hidden)) return;
      loading = true;
      try {
        const data = await ask(request, poll);
        if (current) setState({ key, data });
      } catch (error) {
        const failure = { error: (error as Error).message, notOffered: error instanceof NotOffered };
        if (current) setState((last) => ({ ...(last.key === key && last), key, ...failure }));
      }
      loading = false;
    };
    const poll = () => everyMs && !held.current?.() && load(true);
    const timer = everyMs && setInterval(poll, everyMs);
    addEventListener('visibilitychange', poll);
    void load(false);
    return () => {
      current = false;
      clearInterval(timer);
      removeEventListener('visibilitychange', poll);
    };
  }, [key, version]);
  return state.key === key ? state : {};
}
