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
  const { rows } = await withTransaction(
    ({ tx }) => tx.query('SELECT id, status FROM invoices WHERE id = $1', [query?.id]),
    { context },
  );
  return rows[0] ? { statusCode: 200, body: JSON.stringify(rows[0]) } : { statusCode: 404 };
}
