import { expect, test } from 'vitest';
import { appOf, laptop } from '../support/laptop.ts';
import { local } from '../support/local.ts';
import { projectFolder } from '../support/project-folder.ts';

test('--secrets supplies variables and the SDK, and prints no value', async () => {
  const url = 'postgres://app:hush@127.0.0.1:1/app';
  const files = {
    'secrets.json': JSON.stringify({ 'shop/pay-key': 'hush-named', Unnamed: 'hush-unnamed', '/db': url }),
    'api.ts': `import { SecretsManager } from '@aws-sdk/client-secrets-manager';
      export async function handler() {
        const values = [process.env.KEY, process.env.DATABASE_URL];
        for (const SecretId of process.env.IDS.split(' '))
          values.push((await new SecretsManager().getSecretValue({ SecretId })).SecretString);
        console.log('Read', ...values);
        return values;
      }`,
    'app.mjs': appOf(`const { Secret } = cdk.aws_secretsmanager;
      const named = new Secret(stack, 'Pay', { secretName: 'shop/pay-key' }), unnamed = new Secret(stack, 'Unnamed');
      fn(stack, 'Api', 'api.ts', {}, {
        KEY: named.secretValue.unsafeUnwrap(),
        DATABASE_URL: cdk.aws_ssm.StringParameter.valueForStringParameter(stack, '/db'),
        FORGOTTEN: cdk.SecretValue.secretsManager('shop/mail').unsafeUnwrap(),
        IDS: [named.secretArn, unnamed.secretName].join(' '),
        AWS_ENDPOINT_URL_SECRETS_MANAGER: 'http://127.0.0.1:1',
      })`),
  };
  const app = await laptop(files, '--secrets', 'secrets.json', '--other-databases');
  expect(await app.invoke('Api')).toEqual(['hush-named', url, 'hush-named', 'hush-unnamed']);
  await app.says(/Read \*\*\*/);
  await app.says(/Api: FORGOTTEN needs "shop\/mail"/);
  await app.stop();
  expect(app.output.text).not.toContain('hush');
});

test("a trigger's error that ends the start shows no value", async () => {
  const Properties = {
    Runtime: 'nodejs24.x',
    Handler: 'index.handler',
    Timeout: 300,
    Code: { ZipFile: 'exports.handler = () => { throw new Error("Bad key " + process.env.KEY); };' },
    Environment: { Variables: { KEY: '{{resolve:ssm:key}}' } },
  };
  const Resources = {
    Seed: { Type: 'AWS::Lambda::Function', Properties },
    Trigger: { Type: 'Custom::Trigger', Properties: { HandlerArn: { 'Fn::GetAtt': ['Seed', 'Arn'] } } },
  };
  const Shop = { type: 'aws:cloudformation:stack', properties: { templateFile: 'shop.json' } };
  const cwd = projectFolder({
    'secrets.json': JSON.stringify({ key: 'hush-hush' }),
    'cdk.out/manifest.json': JSON.stringify({ artifacts: { Shop } }),
    'cdk.out/shop.json': JSON.stringify({ Resources }),
  });
  const run = local(['--app', 'cdk.out', '--port', '0', '--json', '--secrets', 'secrets.json'], cwd);
  expect(await run.ended).toBe(1);
  expect(run.output.text).toContain('Seed: Error: Bad key ***');
  expect(run.output.text).not.toContain('hush');
});
