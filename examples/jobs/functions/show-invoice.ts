import type {
  Context,
  LambdaFunctionURLEvent,
  APIGatewayProxyStructuredResultV2 as Response,
} from 'aws-lambda';
import { withTransaction } from 'relaybox/postgres/lambda';

type Request = Pick<LambdaFunctionURLEvent, 'queryStringParameters'>;

export async function handler(
  { queryStringParameters: query }: Request,
  context: Context,
): Promise<Response> {
  return await withTransaction(
    async ({ tx, inbox }) => {
      const [invoice] = (await tx.query('SELECT id, status FROM invoices WHERE id = $1', [query?.id])).rows;
      if (!invoice) return { statusCode: 404 };
      // Only the inbox knows whether a job waits out an outage, has failed, or was discarded.
      const [charge, check, reminder] = await inbox.get(
        ['charge', 'check', 'reminder'].map((job) => ({ source: 'billing', id: `${job}/${invoice.id}` })),
      );
      return { statusCode: 200, body: JSON.stringify({ ...invoice, jobs: { charge, check, reminder } }) };
    },
    { context },
  );
}
