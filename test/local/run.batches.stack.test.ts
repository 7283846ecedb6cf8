import { writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { type App, Duration, aws_lambda as lambda } from 'aws-cdk-lib';
import { expect, test } from 'vitest';
import { handlerCode } from '../../infra/index.ts';
import { part, relayboxIn } from '../support/infra/checked-app.ts';
import { local } from '../support/local.ts';
import { scratchFolder } from '../support/scratch.ts';

test('under relaybox local, a batch handler works through a backlog at its rate', async () => {
  const folder = scratchFolder();
  const library = JSON.stringify(resolve('shared/lambda/postgres/index.ts'));
  writeFileSync(
    `${folder}/api.ts`,
    `import { withTransaction } from ${library};
    export const handler = () =>
      withTransaction(({ inbox }) =>
        inbox.add([1, 2, 3, 4, 5].map((payload) => ({ source: 'bank', id: String(payload), messageType: 'paid', payload }))),
      );`,
  );
  writeFileSync(
    `${folder}/paid.ts`,
    `import { inboxBatchHandler } from ${library};
    export const handler = inboxBatchHandler({ messageType: 'paid', rate: { max: 3, perSeconds: 3 } }, (messages) => {
      console.log('The batch is', messages.map(({ payload }) => payload).join('+'), 'in all');
    });`,
  );
  const parts = part();
  const relaybox = relayboxIn(parts, { inboxes: [] });
  const api = new lambda.Function(parts.stack, 'Api', {
    runtime: lambda.Runtime.NODEJS_24_X,
    handler: 'index.handler',
    code: handlerCode(`${folder}/api.ts`),
    timeout: Duration.seconds(30),
    vpc: parts.vpc,
  });
  relaybox.grantProduce(api);
  // No sweep comes during the test, so only a wake can start the handler.
  const sweepInterval = Duration.minutes(15);
  relaybox.addHandler('Paid', {
    messageType: 'paid',
    entry: `${folder}/paid.ts`,
    sweepInterval,
  });
  const { directory } = (parts.stack.node.root as App).synth();

  const run = local(['--app', directory, '--port', '0', '--json'], folder);
  const { http } = JSON.parse((await run.says(/^\{"http".*\}$/m))[0]);
  await fetch(`${http}/invoke/Api`, { method: 'POST' });
  expect((await run.says(/The batch is (1\S*) in all/))[1]).toBe('1+2+3');
  expect((await run.says(/The batch is (4\S*) in all/))[1]).toBe('4+5');
  run.child.kill('SIGINT');
  await run.ended;
});
