import { aws_lambda as lambda } from 'aws-cdk-lib';
import { expect, test } from 'vitest';
import { Relaybox } from '../../../infra/index.ts';
import { part, relayboxIn } from '../../support/infra/checked-app.ts';
import { inline } from '../../support/infra/inline.ts';

test("a grant that replaces another construct's settings is named, and a repeated one is not", () => {
  const parts = part();
  const first = relayboxIn(parts);
  const second = new Relaybox(parts.stack, 'South', { source: 'south', database: parts.database });
  const props = { code: inline, handler: 'index.handler', runtime: lambda.Runtime.NODEJS_24_X };
  const api = new lambda.Function(parts.stack, 'Api', props);
  const handler = first.addHandler('Mail', { messageType: 'mail', code: inline }).function;
  const warnings = () =>
    [api, handler].flatMap(({ node }) =>
      node.metadata.filter(({ data }) => /App\/Relaybox, .* App\/South.*second-grant/.test(data)),
    );
  for (const fn of [api, api, handler]) first.grantProduce(fn);
  expect(warnings()).toEqual([]);
  for (const fn of [api, handler]) second.grantProduce(fn);
  expect(warnings()).toHaveLength(2);
});
