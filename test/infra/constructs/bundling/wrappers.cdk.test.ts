import { execFileSync } from 'node:child_process';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { App, type aws_lambda as lambda } from 'aws-cdk-lib';
import { expect, test } from 'vitest';
import type { HandlerBundling } from '../../../../infra/index.ts';
import { part, relayboxIn } from '../../../support/infra/checked-app.ts';
import { scratchFolder } from '../../../support/scratch.ts';

const REFUSING = 'async () => ({ statusCode: 503 })';
const KEPT = 'The function answered with the status 503';

function entryWith(code: string, name = 'entry.ts'): string {
  const entry = join(scratchFolder(), name);
  writeFileSync(entry, code);
  return entry;
}

function assetOf(fn: lambda.Function): string {
  const { directory } = (App.of(fn) as App).synth();
  const { s3Key } = fn.stack.resolve((fn.node.defaultChild as lambda.CfnFunction).code);
  return join(directory, `asset.${s3Key.replace('.zip', '')}`);
}

function consumerOf(entry: string, bundling: HandlerBundling = {}): lambda.Function {
  return relayboxIn(part(), { inboxes: [] }).addConsumer('Audit', { source: 'shop', entry, bundling })
    .function;
}

/** The value of an expression, or its error's stack. It sees the function's exports as `index`, and a batch as `event`. */
function evaluate(fn: lambda.Function, expression = 'index.handler(event, {})'): string {
  const script = `import * as index from './index.mjs';
    const event = { Records: [{ messageId: 'a' }] };
    console.log(await Promise.resolve(${expression}).then(JSON.stringify, (error) => error.stack));`;
  const options = { cwd: assetOf(fn), env: {}, stdio: 'pipe' } as const;
  return String(execFileSync(process.execPath, ['--input-type=module', '-e', script], options)).trim();
}

test.each<[string, string, string, HandlerBundling?]>([
  ['CommonJS', 'entry.cjs', `exports.handler = ${REFUSING};`],
  ['a default export', 'entry.ts', `export default { handler: ${REFUSING} };`],
  ['top-level await', 'entry.ts', `export const handler = await Promise.resolve(${REFUSING});`],
  ['a banner', 'entry.ts', 'export const handler = refuse;', { banner: `const refuse = ${REFUSING};` }],
  ['no source map', 'entry.ts', `export const handler = ${REFUSING};`, { sourceMap: false, minify: false }],
])('a consumer with %s is wrapped', (_, name, code, bundling) => {
  expect(evaluate(consumerOf(entryWith(code, name), bundling))).toContain(KEPT);
});

test('a handler that an external module exports is wrapped', () => {
  const layer = JSON.stringify(pathToFileURL(entryWith(`export const handler = ${REFUSING};`, 'layer.mjs')));
  const fn = consumerOf(entryWith(`export * from ${layer};`), { externalModules: ['*/layer.mjs'] });
  expect(evaluate(fn)).toContain(KEPT);
});

test('one entry is wrapped as a consumer and as an ingest, and not as a handler', () => {
  const entry = entryWith(`export const handler = ${REFUSING};`);
  const relaybox = relayboxIn(part(), {
    inboxes: [{ source: 'shop', messageTypes: ['invoice.due'], ingest: { entry } }],
  });
  const handler = relaybox.addHandler('Invoice', { messageType: 'invoice.due', entry });
  const consumer = relaybox.addConsumer('Audit', { consumer: 'audit', source: 'shop', entry });
  for (const reader of [consumer, ...relaybox.ingests]) expect(evaluate(reader.function)).toContain(KEPT);
  expect(evaluate(handler.function)).toBe('{"statusCode":503}');
});

test('the handler gets all its arguments, and the other exports stay', () => {
  const fn = consumerOf(entryWith('export const other = 1, handler = async (...given) => given.slice(1);'));
  expect(evaluate(fn, 'index.handler(event, index.other, 2)')).toBe('[1,2]');
});

test('a handler with a callback keeps its three parameters, by which Lambda knows it', () => {
  const fn = consumerOf(entryWith('export const handler = (event, context, done) => done(null, 1);'));
  expect(evaluate(fn, 'index.handler.length')).toBe('3');
});

test("a stack names the entry's line, without Node's flag", () => {
  const fn = consumerOf(entryWith("\nexport async function handler() { throw new Error('No total'); }"));
  expect(evaluate(fn)).toMatch(/No total\n.*entry\.ts:2:/);
});

test('a file that a loader has copied is still found', () => {
  const entry = entryWith(`import words from './words.json' with { type: 'json' };
    export const handler = async () => words;`);
  writeFileSync(join(entry, '../words.json'), '"copied"');
  const fn = consumerOf(entry, { loader: { '.json': 'copy' } });
  expect(readdirSync(assetOf(fn))).toContainEqual(expect.stringMatching(/^words.*\.json$/));
  expect(evaluate(fn)).toBe('"copied"');
});
