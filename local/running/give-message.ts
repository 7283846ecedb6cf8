/** Gives a handler a message without a producer. */
import { toInboxRow } from '../../shared/inbox/add/row.ts';
import { readSettings } from '../../shared/lambda/settings/environment.ts';
import { newId } from '../../shared/message/id.ts';
import { textPayload } from '../../shared/message/text-payload.ts';
import { dialectOf } from '../../shared/testing/database.ts';
import type { App } from '../app.ts';
import { databaseUrlOf, type LocalSystem } from './system.ts';

export function messageTypesOf({ functions }: App): string[] {
  return [...new Set(functions.flatMap(({ handles = [] }) => handles.flatMap((each) => each.messageTypes)))];
}

/**
 * Adds a message to the inbox of each handler of its type, and wakes them. The payload's JSON is stored as it is. Its
 * source is `local`.
 */
export async function giveMessage(
  system: Pick<LocalSystem, 'app' | 'host' | 'databases' | 'databaseUrl'>,
  messageType: string,
  json: string,
): Promise<{ id: string }> {
  JSON.parse(json);
  const id = newId();
  const message = { source: 'local', id, correlationId: id, messageType, payload: textPayload(json) };
  for (const { name, env, handles = [] } of system.app.functions) {
    const lanes = handles.filter(({ messageTypes }) => messageTypes.includes(messageType));
    if (lanes.length === 0) continue;
    const rows = lanes.map(({ consumer }) => toInboxRow(message, { headers: {} }, consumer));
    const url = databaseUrlOf(system, name);
    const settings = readSettings({ ...env, RELAYBOX_DATABASE_URL: url });
    const stores = (await dialectOf(url)).engine.connect(settings, { max: 1 });
    await stores.inbox.ingest(rows).finally(() => stores.end());
    // The host reports a function's failure.
    void system.host.invoke(name, { sweep: true }).catch(() => undefined);
  }
  return { id };
}
