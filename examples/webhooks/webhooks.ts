import { inboxHandler, NotYet, Throttled, type Tools } from '../../shared/lambda/postgres/index.ts'; // 'relaybox/postgres/lambda'
import { post } from './post.ts';

const messageType = 'webhook.due';
const GIVE_UP_MS = 3 * 86_400_000;

export async function notify({ tx, inbox }: Tools, customerId: string, event: object): Promise<void> {
  const { rows } = await tx.query('SELECT id FROM endpoints WHERE customer_id = $1', [customerId]);
  const body = JSON.stringify(event);
  await inbox.add(rows.map(({ id }) => ({ messageType, tenant: id, payload: { endpointId: id, body } })));
}

export const handler = inboxHandler<{ endpointId: string; body: string }>(
  { messageType, maxPerTenant: 2 },
  async ({ id, createdAt, payload: { endpointId, body } }, { tx, signal }) => {
    const [endpoint] = (await tx.query('SELECT url FROM endpoints WHERE id = $1', [endpointId])).rows;
    if (!endpoint) return; // the customer has removed it
    if (Date.now() - Date.parse(createdAt) > GIVE_UP_MS) {
      await tx.query('INSERT INTO undelivered VALUES ($1, $2, $3)', [id, endpointId, body]);
      return;
    }

    const call = { id, body, signal: AbortSignal.any([signal, AbortSignal.timeout(5_000)]) };
    const { status, headers } = await post(endpoint.url, call).catch((error: Error) => {
      throw new Throttled('1m', { scope: 'tenant', reason: error.message });
    });
    const reason = `The endpoint answered ${status}`;
    if ([429, 502, 503, 504].includes(status))
      throw new Throttled(headers['retry-after'], { scope: 'tenant', reason });
    // Any other failure may concern only this event, so the endpoint's other events go on.
    if (status >= 300) throw new NotYet('1h', { maxTimes: 100, reason });
  },
);
