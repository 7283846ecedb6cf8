import { expect, test } from 'vitest';
import { missingSecretsWarning } from '../../../local/assembly/missing-secrets.ts';
import { readApp } from '../../../local/assembly/read-app.ts';
import { scratchFolder } from '../../support/scratch.ts';

const Variables = {
  KEY: { 'Fn::Join': ['', ['{{resolve:secretsmanager:', { Ref: 'Attached' }, '}}']] },
  HOSTS: { 'Fn::Join': [' ', { Ref: 'Hosts' }] },
  PLAIN: '/hosts',
};
const code = { Runtime: 'nodejs24.x', Handler: 'index.handler', Code: { ZipFile: '' } };
const stack = {
  name: 'Shop',
  file: 'template',
  assets: new Map(),
  notes: [],
  Parameters: { Hosts: { Type: 'AWS::SSM::Parameter::Value<List<String>>', Default: '/hosts' } },
  Resources: {
    Key: { Type: 'AWS::SecretsManager::Secret', Properties: { Name: 'shop/key' } },
    Attached: {
      Type: 'AWS::SecretsManager::SecretTargetAttachment',
      Properties: { SecretId: { Ref: 'Key' } },
    },
    Api: { Type: 'AWS::Lambda::Function', Properties: { ...code, Environment: { Variables } } },
  },
};

function read(values?: Record<string, string>, stacks = [stack]) {
  const site = {
    sqsUrl: 'http://127.0.0.1:1',
    shared: false,
    secrets: values && new Map(Object.entries(values)),
  };
  const app = readApp(stacks, site, scratchFolder());
  return { env: app.functions[0]?.env, warning: missingSecretsWarning(stacks, site, app).join() };
}

test('without a file, variables keep their placeholders, and the warning has the names on AWS', () => {
  const { env, warning } = read();
  expect(env).toMatchObject({ KEY: '{{resolve:secretsmanager:Attached}}', HOSTS: '/hosts' });
  expect(warning.match(/Api: .*/g)).toEqual(['Api: KEY needs "shop/key"', 'Api: HOSTS needs "/hosts"']);
});

test('a file with those names fills the variables, and ends the warning', () => {
  const { env, warning } = read({ 'shop/key': 'hush', '/hosts': 'a,b' });
  expect(env).toMatchObject({ KEY: 'hush', HOSTS: 'a b', PLAIN: '/hosts' });
  expect(warning).toBe('');
});

test('the warning covers a function whose own name has a missing parameter in it', () => {
  const named = structuredClone(stack);
  Object.assign(named.Parameters, {
    Stage: { Type: 'AWS::SSM::Parameter::Value<String>', Default: 'stage' },
  });
  Object.assign(named.Resources.Api.Properties, {
    FunctionName: { 'Fn::Join': ['-', [{ Ref: 'Stage' }, 'api']] },
  });
  expect(read({}, [named]).warning).toContain('stage-api: KEY needs "shop/key"');
});
