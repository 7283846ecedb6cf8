import { writeFileSync } from 'node:fs';
import { App, aws_lambda as lambda, Stack } from 'aws-cdk-lib';
import { expect, test } from 'vitest';
import { type HandlerBundling, handlerCode } from '../../../../infra/index.ts';
import { part, relayboxIn } from '../../../support/infra/checked-app.ts';
import { scratchFolder } from '../../../support/scratch.ts';

const MISNAMED = 'export const writeInvoice = async () => {};';

function entryWith(code: string, name = 'entry.ts'): string {
  const folder = scratchFolder();
  writeFileSync(`${folder}/right.ts`, 'export const handler = async () => {};');
  writeFileSync(`${folder}/${name}`, code);
  return `${folder}/${name}`;
}

function functionOf(entry: string, handler = 'index.handler', bundling: HandlerBundling = {}) {
  const props = { code: handlerCode(entry, bundling), handler, runtime: lambda.Runtime.NODEJS_24_X };
  return new lambda.Function(new Stack(new App(), 'Shop'), 'Invoice', props);
}

/** The lines of the synth's error that name a missing export. */
function errorsOf({ stack }: { stack: Stack }): string[] {
  try {
    (stack.node.root as App).synth();
    return [];
  } catch (error) {
    const lines = String(error).match(/.*has no export named.*/g);
    if (lines === null) throw error;
    return lines;
  }
}

test('the synth fails for each handler and consumer whose entry exports no handler', () => {
  const parts = part();
  const relaybox = relayboxIn(parts);
  const entry = entryWith(MISNAMED);
  relaybox.addHandler('Invoice', { messageType: 'invoice.due', entry });
  relaybox.addConsumer('Audit', { consumer: 'audit', source: 'shop', entry });
  const error = expect.stringContaining('entry.ts has no export named "handler". It exports writeInvoice.');
  expect(errorsOf(parts)).toEqual([error, error]);
});

test('a function of your own is checked for the export that it names', () => {
  const entry = entryWith(MISNAMED);
  expect(errorsOf(functionOf(entry, 'index.main'))).toEqual([expect.stringContaining('named "main"')]);
  expect(errorsOf(functionOf(entry, 'index.writeInvoice'))).toEqual([]);
  expect(errorsOf(functionOf(entry, '/opt/nodejs/wrapper.handler'))).toEqual([]);
});

test('a forgotten export fails the synth', () => {
  const fn = functionOf(entryWith('const handler = async () => {};'));
  expect(errorsOf(fn)).toEqual([expect.stringContaining('It exports nothing')]);
});

test.each([
  'export default async () => {};',
  'export default function handler() {}',
  'export default (event: unknown) => event;',
  "export default inboxHandler<{ id: string }>({ messageType: 'a' }, async () => {});",
  'const handler = async () => {};\r\nexport default handler;\r\n',
  'const charge: Handler = sqsConsumer({}, () => {})\nexport default charge',
  'async function main() {}\nexport default main;',
])('a function as the default export fails the synth: %j', (code) => {
  const entry = entryWith(code);
  expect(errorsOf(functionOf(entry))).toEqual([expect.stringContaining('It exports default')]);
  expect(errorsOf(functionOf(entry, 'index.default'))).toEqual([]);
});

test.each<[string, string, string, HandlerBundling?]>([
  ['CommonJS', 'entry.cjs', 'exports.handler = async () => {};'],
  ['a default export', 'entry.ts', 'export default { handler: async () => {} };'],
  ['a default export by name', 'entry.ts', 'const handler = { handler() {} };\nexport default handler;'],
  ['a default function with a member', 'entry.ts', 'export default function app() {}\napp.handler = app;'],
  ['a default export of an unknown call', 'entry.ts', 'export default createApp();'],
  ['an old export in a comment', 'entry.ts', '/*\nexport default async () => {};\n*/\nexport default app();'],
  ['both exports', 'entry.ts', 'export const handler = async () => {};\nexport default handler;'],
  ['export * from a file', 'entry.ts', "export * from './right.ts';"],
  ['export * from a layer', 'entry.ts', "export * from 'layer';", { externalModules: ['layer'] }],
  [
    'the same, not minified',
    'entry.ts',
    "export * from 'layer';",
    { externalModules: ['layer'], minify: false },
  ],
  ['an export in the banner', 'entry.ts', MISNAMED, { banner: "export { handler } from 'layer';" }],
])('%s passes', (_, name, code, bundling) => {
  expect(errorsOf(functionOf(entryWith(code, name), 'index.handler', bundling))).toEqual([]);
});

test('an override that names the export passes', () => {
  const fn = functionOf(entryWith(MISNAMED));
  (fn.node.defaultChild as lambda.CfnFunction).addPropertyOverride('Handler', 'index.writeInvoice');
  expect(errorsOf(fn)).toEqual([]);
});
