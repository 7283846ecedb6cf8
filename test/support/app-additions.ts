/** What a service adds to the ready-made app, beyond the blocks of its page. Pass each to `saveBlocks`. */

export const fenced = (code: string) => `\`\`\`ts\n${code}\`\`\`\n`;

export const ownTest = fenced(`// app/label.test.ts
import { testRelaybox } from 'relaybox/testing';
import { expect, onTestFinished, test } from 'vitest';
import { handler } from './label.ts';

test('a shipped parcel gets a label', async () => {
  const box = await testRelaybox({ migrations: 'app/migrations' });
  onTestFinished(() => box.close());
  await box.deliver(handler, 'parcel.shipped', { id: 'P1' });
  expect(await box.query('SELECT parcel_id FROM labels')).toEqual([{ parcel_id: 'P1' }]);
});
`);

const route = fenced(`// app/api.ts
import type { APIGatewayProxyEventV2, Context } from 'aws-lambda';
import { handler as ship } from './ship.ts';

export async function handler({ pathParameters }: APIGatewayProxyEventV2, context: Context) {
  if (!pathParameters?.id) return { statusCode: 400 };
  await ship({ id: pathParameters.id }, context);
  return { statusCode: 201 };
}
`);

const wiring = fenced(`// infra/app.ts
import { HttpApi, HttpMethod } from 'aws-cdk-lib/aws-apigatewayv2';
import { HttpIamAuthorizer } from 'aws-cdk-lib/aws-apigatewayv2-authorizers';
import { HttpLambdaIntegration } from 'aws-cdk-lib/aws-apigatewayv2-integrations';

const routes = relaybox.addProducer('Routes', { entry: 'app/api.ts', expectedConcurrency: 5 });
const api = new HttpApi(stack, 'Api', { defaultAuthorizer: new HttpIamAuthorizer() });
api.addRoutes({ path: '/parcels/{id}', methods: [HttpMethod.POST], integration: new HttpLambdaIntegration('Ship', routes) });
new CfnOutput(stack, 'ApiUrl', { value: api.apiEndpoint });
`);

/** Serves `POST /parcels/{id}`. */
export const httpApi = route + wiring;
