/** What a service adds to the ready-made app, beyond the blocks of its page. Pass each to `saveBlocks`. */

export const fenced = (code: string) => `\`\`\`ts\n${code}\`\`\`\n`;

export const ownTest = fenced(`// app/write-invoice.test.ts
import { testRelaybox } from 'relaybox/testing';
import { expect, onTestFinished, test } from 'vitest';
import { handler } from './write-invoice.ts';

test('a placed order gets an invoice', async () => {
  const box = await testRelaybox({ migrations: 'app/migrations' });
  onTestFinished(() => box.close());
  await box.deliver(handler, 'order.placed', { orderId: '123' });
  expect(await box.query('SELECT order_id FROM invoices')).toEqual([{ order_id: '123' }]);
});
`);

const route = fenced(`// app/api.ts
import type { APIGatewayProxyEventV2, Context } from 'aws-lambda';
import { handler as placeOrder } from './place-order.ts';

export async function handler({ pathParameters }: APIGatewayProxyEventV2, context: Context) {
  if (!pathParameters?.id) return { statusCode: 400 };
  await placeOrder({ orderId: pathParameters.id }, context);
  return { statusCode: 201 };
}
`);

const wiring = fenced(`// infra/app.ts
import { HttpApi, HttpMethod } from 'aws-cdk-lib/aws-apigatewayv2';
import { HttpIamAuthorizer } from 'aws-cdk-lib/aws-apigatewayv2-authorizers';
import { HttpLambdaIntegration } from 'aws-cdk-lib/aws-apigatewayv2-integrations';

const routes = relaybox.addProducer('Routes', { entry: 'app/api.ts', expectedConcurrency: 5 });
const api = new HttpApi(stack, 'Api', { defaultAuthorizer: new HttpIamAuthorizer() });
api.addRoutes({ path: '/orders/{id}', methods: [HttpMethod.POST], integration: new HttpLambdaIntegration('Orders', routes) });
new CfnOutput(stack, 'ApiUrl', { value: api.apiEndpoint });
`);

/** Serves `POST /orders/{id}`. */
export const httpApi = route + wiring;
