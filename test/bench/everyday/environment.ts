import type { Route } from '../../../scripts/cost/counts.ts';

/** What the construct gives its functions. */
export function environment(
  url: string,
  route: Route,
  messageTypes: readonly string[],
  endpoint: string,
): Record<string, string> {
  const queue = (reader: string) => `${endpoint}/000000000000/${reader}`;
  const orders = { type: 'sqs', url: queue(route === 'sqsConsumer' ? 'consumer' : 'ingest') };
  const handlers = messageTypes.map((type) => [type, queue('handler')]);
  return {
    AWS_REGION: 'us-east-1',
    AWS_ACCESS_KEY_ID: 'bench',
    AWS_SECRET_ACCESS_KEY: 'bench',
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_ENDPOINT_URL: endpoint,
    AWS_ENDPOINT_URL_SQS: endpoint,
    POWERTOOLS_SERVICE_NAME: 'orders-service',
    RELAYBOX_MONITORING: 'essential',
    RELAYBOX_DATABASE_URL: url,
    RELAYBOX_SOURCE: 'shop',
    RELAYBOX_INBOX_SOURCE: 'shop',
    RELAYBOX_DESTINATIONS: JSON.stringify({ orders }),
    RELAYBOX_MESSAGE_LEASE_SECONDS: '40',
    RELAYBOX_WAKE_QUEUE_URL: queue('relay'),
    RELAYBOX_INBOX_WAKE_QUEUE_URLS: JSON.stringify(Object.fromEntries(handlers)),
  };
}
