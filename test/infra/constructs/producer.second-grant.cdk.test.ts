import { aws_lambda as lambda } from 'aws-cdk-lib';
import { expect, test } from 'vitest';
import { Relaybox } from '../../../infra/index.ts';
import { part, relayboxIn } from '../../support/infra/checked-app.ts';
import { inline } from '../../support/infra/inline.ts';

test("a grant that would replace another construct's settings is refused, and a repeated one is not", () => {
  const parts = part();
  const first = relayboxIn(parts);
  const second = new Relaybox(parts.stack, 'South', { source: 'south', database: parts.database });
  const props = { code: inline, handler: 'index.handler', runtime: lambda.Runtime.NODEJS_24_X };
  const api = new lambda.Function(parts.stack, 'Api', props);
  const handler = first.addHandler('Mail', { messageType: 'mail', code: inline }).function;
  for (const fn of [api, api, handler]) first.grantProduce(fn);
  for (const fn of [api, handler])
    expect(() => second.grantProduce(fn)).toThrow(/App\/Relaybox, .* App\/South would replace them/);
});
