import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';
import { expect, test } from 'vitest';
import { defaults } from '../../shared/core/defaults.ts';
import * as lambda from '../../shared/lambda/postgres/index.ts';
import { relayDefaults } from '../../shared/outbox/relay-options.ts';
import { slashed } from '../support/paths.ts';
import { toolPath } from '../support/tools.ts';

// Our own compiler has no API for an editor's questions.
const ts = createRequire(join(toolPath('@microsoft/api-extractor'), 'package.json'))('typescript');

const CALLS = [
  "inboxHandler({ messageType: 'a' }, () => {})",
  'inboxHandler({ a: { handle() {} } })',
  'inboxHandler({}, { messages: {} })',
  "inboxBatchHandler({ messageType: 'a' }, () => {})",
  'sqsConsumer({}, () => {})',
  'withTransaction(() => {})',
  'transactional()',
];

/** Opens a text in an editor, and returns what hovering over a place in it shows. */
function editorOn(text: string): (position: number) => { comment: string; usual: string } {
  const file = slashed(resolve('hovered.ts'));
  const editor = ts.createLanguageService({
    getCompilationSettings: () => ({ strict: true, module: ts.ModuleKind.NodeNext }),
    getCurrentDirectory: ts.sys.getCurrentDirectory,
    getDefaultLibFileName: ts.getDefaultLibFilePath,
    getScriptFileNames: () => [file],
    getScriptVersion: () => '1',
    getScriptSnapshot: (name) =>
      ts.ScriptSnapshot.fromString(name === file ? text : (ts.sys.readFile(name) ?? '')),
    fileExists: ts.sys.fileExists,
    readFile: ts.sys.readFile,
  });
  return (position) => {
    const { documentation, tags } = editor.getQuickInfoAtPosition(file, position);
    const usual = tags?.find(({ name }) => name === 'default')?.text;
    return {
      comment: ts.displayPartsToString(documentation).replaceAll(/\s+/g, ' '),
      usual: ts.displayPartsToString(usual),
    };
  };
}

// At a call, an overload's comment would hide that of the export.
test.each(['postgres', 'sqlserver'])('on %s, the hover of each call says to write through tx', (engine) => {
  const text = `import { inboxBatchHandler, inboxHandler, sqsConsumer, transactional, withTransaction }
    from './shared/lambda/${engine}/index.ts'; ${CALLS.join(';')}`;
  const hover = editorOn(text);
  for (const call of CALLS)
    expect.soft(hover(text.indexOf(call)).comment, call).toContain('Only writes through `tx`');
});

type Reader = (options: object) => unknown;

const handle = () => undefined;
const handlerWith: Reader = (options) => lambda.inboxHandler({ messageType: 'a', ...options }, handle);

/** Each type of options, with a call that checks them. */
const READERS: Record<string, Reader> = {
  'lambda.InboxHandlerOptions<unknown>': handlerWith,
  "NonNullable<lambda.InboxHandlerOptions<unknown>['retry']>": (retry) => handlerWith({ retry }),
  "NonNullable<lambda.InboxHandlerOptions<unknown>['rate']>": (rate) => handlerWith({ rate }),
  // The check knows two options that the type leaves out, because a batch takes only their defaults.
  "lambda.InboxBatchHandlerOptions<unknown> & Pick<lambda.InboxHandlerOptions<unknown>, 'onLeaseLost' | 'maxPerTenant'>":
    (options) => lambda.inboxBatchHandler({ messageType: 'a', ...options }, handle),
  'lambda.SqsConsumerOptions<unknown>': (options) => lambda.sqsConsumer(options, handle),
  'lambda.WithTransactionOptions': (options) => lambda.withTransaction(handle, options),
  'lambda.TransactionalOptions': (options) => lambda.transactional(options),
  'lambda.IngestFunctionOptions': (options) => lambda.createIngest(options),
  'lambda.RelayFunctionOptions': (options) => lambda.createRelay(options),
  "NonNullable<lambda.RelayFunctionOptions['relay']>": (relay) => lambda.createRelay({ relay }),
};

async function refusalOf(read: Reader, options: object): Promise<string> {
  try {
    await read(options);
  } catch (error) {
    return String(error);
  }
  return '';
}

/** The range that the code names when it refuses a value, as a comment writes it. Undefined unless it is a number's. */
async function rangeOf(read: Reader, name: string): Promise<string | undefined> {
  const refusal = await refusalOf(read, { [name]: '?' });
  const range = new RegExp(`${name} must be [a-z ]+ from ([\\d.]+) to (\\d+)`).exec(refusal);
  const [from, to] = range?.slice(1).map((limit) => Number(limit).toLocaleString('en-US')) ?? [];
  return range ? `from ${from} to ${to}` : undefined;
}

test('each option has a hover, and that of a number has the range that the code accepts', async () => {
  const options = [];
  for (const [type, read] of Object.entries(READERS)) {
    const refusal = await refusalOf(read, { notAnOptionAtAll: true });
    const names = /known names: ([^)]+)/.exec(refusal)?.[1]?.split(', ') ?? expect.fail(refusal);
    for (const name of names)
      options.push({ use: `({} as ${type}).${name};`, range: await rangeOf(read, name) });
  }
  expect(options.filter(({ range }) => range).length).toBeGreaterThan(20);
  const uses = options.map(({ use }) => use);
  const text = `import type * as lambda from './shared/lambda/postgres/index.ts'; ${uses.join('')}`;
  const hover = editorOn(text);
  for (const { use, range } of options) {
    const { comment } = hover(text.indexOf(use) + use.lastIndexOf('.') + 1);
    expect.soft(comment, use).not.toBe('');
    if (range) expect.soft(comment, use).toContain(range);
  }
});

test("a hover's default is that of the code", () => {
  const { batchSize, parallelism, inboxMaxRetries: maxRetries } = defaults;
  const { batchSize: _, maxBytes: __, ...relay } = relayDefaults;
  const numbers = [
    ...Object.entries({ batchSize, parallelism, maxRetries }).map(([name, n]) => [`handler.${name};`, n]),
    ...Object.entries(relay).map(([name, n]) => [`relay.${name};`, n]),
    ['host.drainSeconds;', defaults.drainSeconds],
  ].filter(([, value]) => typeof value === 'number');
  const text = `declare const handler: import('./shared/lambda/postgres/index.ts').InboxHandlerOptions<unknown>;
    declare const relay: import('./shared/outbox/relay-options.ts').RelayOptions;
    declare const host: import('./shared/host/host.ts').HostOptions; ${numbers.map(([use]) => use).join('')}`;
  const hover = editorOn(text);
  for (const [use, value] of numbers) {
    const { usual } = hover(text.indexOf(use) + use.indexOf('.') + 1);
    expect.soft(usual.split(' ').at(-1), use).toBe(value.toLocaleString('en-US'));
  }
});
