import { globSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { appOf, laptop } from '../support/laptop.ts';

const api = (version: number) => `import words from './words.json';
  export const handler = async () => ({ version: ${version}, words, stage: process.env.STAGE, pid: process.pid, mode: MODE });`;
const stack = (stage: string) =>
  appOf(`const define = { MODE: '"defined"', UNUSED: '"hunter2"' };
    fn(new cdk.NestedStack(stack, 'Nested'), 'Api', 'api.ts', { define }, { STAGE: '${stage}' }); fn(stack, 'Other', 'other.ts')`);

test('a save runs before the synth ends, in its own function alone, and a restart refuses no request', async () => {
  const other =
    "export const handler = async ({ fail }) => { if (fail) throw new Error('outer', { cause: new Error('inner') }); return process.pid; };";
  const app = await laptop({
    'app.mjs': stack('one'),
    'api.ts': api(1),
    'words.json': '"a"',
    'other.ts': other,
  });
  const pid = await app.invoke('Other');
  const deployed = globSync([`${app.cwd}/cdk.out/*.template.json`, `${app.cwd}/cdk.out/asset.*/*`]);
  for (const text of [app.cwd, 'hunter2'])
    expect(deployed.filter((file) => readFileSync(file).includes(text))).toEqual([]);

  app.save('hold', '');
  app.save('api.ts', api(2));
  await expect.poll(app.isHeld).toBe(true);
  expect(await app.invoke('Api')).toMatchObject({ version: 2, mode: 'defined' });
  // The synth has bundled the older text.
  app.save('words.json', '"b"');
  await app.says(/The saved code runs in Api /);
  const saved = await app.invoke('Api');
  app.release();
  await app.says(/Reloaded\./);
  expect(await app.invoke('Api')).toEqual({ ...saved, words: 'b' });
  expect(await app.invoke('Other')).toBe(pid);

  app.save('app.mjs', stack('two'));
  for (let stage = ''; stage !== 'two';) {
    const answer = await app.invoke('Api');
    expect(answer).toMatchObject({ version: 2, words: 'b' });
    stage = answer.stage;
  }

  await app.invoke('Other', '{"fail":true}');
  await app.says(/outer.*other\.ts:1.*Caused by: Error: inner/s);
  app.save('app.mjs', "console.log('api.ts(1,1): error TS2551'); process.exit(1)");
  await app.says(/error TS2551.*The synth failed/s);
  app.save('api.ts', '\nexport const = 1');
  await app.says(/api\.ts:2:14: Expected identifier.*\nThe previous code keeps running in Api/);
  expect(await app.invoke('Api')).toMatchObject({ version: 2 });
  await app.stop();
});

const audit = (version: number) => `import { sqsConsumer } from 'relaybox/postgres/lambda';
  const mapping = ({ body }) => ({ id: body, messageType: 'due', payload: {} });
  const consume = sqsConsumer({ mapping }, () => { throw new Error('declined'); });
  export const handler = async (event, context) => {
    if (!event.Records) return { version: ${version}, pid: process.pid };
    await consume(event, context);
  };`;

test('a saved consumer runs before the synth ends, and still keeps the records that its wrapper loses', async () => {
  const app = await laptop({
    'app.mjs': appOf("service().addConsumer('Audit', { source: 'shop', entry: 'audit.ts' })"),
    'audit.ts': audit(1),
  });
  const batch = JSON.stringify({ Records: [{ messageId: 'a', body: '1' }] });
  const kept = { batchItemFailures: [{ itemIdentifier: 'a' }] };
  expect(await app.invoke('Audit', batch)).toEqual(kept);

  app.save('hold', '');
  app.save('audit.ts', audit(2));
  await expect.poll(app.isHeld).toBe(true);
  expect(await app.invoke('Audit')).toMatchObject({ version: 2 });
  expect(await app.invoke('Audit', batch)).toEqual(kept);
  await app.says(/Audit .*answered without batchItemFailures/);
  const saved = await app.invoke('Audit');
  app.release();
  await app.says(/Reloaded\./);
  expect(await app.invoke('Audit')).toEqual(saved);
  await app.stop();
});

test("a consumer runs a package's new code after the synth", async () => {
  const stack = appOf("service().addConsumer('Audit', { source: 'shop', entry: 'audit.ts' })");
  const app = await laptop({
    'app.mjs': stack,
    'audit.ts': "import rate from './node_modules/rate.mjs'; export const handler = async () => rate;",
    'node_modules/rate.mjs': 'export default 1;',
  });
  expect(await app.invoke('Audit')).toBe(1);
  app.save('node_modules/rate.mjs', 'export default 2;');
  app.save('app.mjs', `${stack}\n`);
  await app.says(/Reloaded\./);
  expect(await app.invoke('Audit')).toBe(2);
  await app.stop();
});

test("a saved module outside a function's bundle runs after the synth", async () => {
  const app = await laptop({
    'app.mjs': appOf(`fn(stack, 'Api', 'api.ts', { externalModules: ['*/layer.mjs'] })
      .addLayers(lambda.LayerVersion.fromLayerVersionArn(stack, 'Layer', 'arn:aws:lambda:us-east-1:111122223333:layer:a:1'))`),
    'api.ts': "export { handler } from '../../layer.mjs';",
    'layer.mjs': 'export const handler = async () => 1;',
  });
  expect(await app.invoke('Api')).toBe(1);
  app.save('layer.mjs', 'export const handler = async () => 2;');
  await app.says(/Reloaded/);
  expect(await app.invoke('Api')).toBe(2);
  await app.stop();
});
