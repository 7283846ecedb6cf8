/** Warnings as Node prints them, each program in a process of its own. */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';

const url = (path: string) => JSON.stringify(pathToFileURL(resolve('shared', path)));

const START = `
import { defineMessages, RetryAfter } from ${url('index.ts')};
import { warnOnce } from ${url('core/warn.ts')};
import { mapRecord } from ${url('message/envelope/mapping.ts')};
import { testTools } from ${url('testing/tools.ts')};
import { z } from 'zod';
const add = (payload, options) => testTools(options).outbox.add({ destination: 'd', messageType: 't', payload });
`;

async function stderrOf(program: string, ...flags: string[]): Promise<string> {
  const args = [...flags, '--input-type=module', '--eval', START + program];
  return (await promisify(execFile)(process.execPath, args)).stderr;
}

const warningsIn = (stderr: string) => stderr.match(/(\[\w+\] )?RelayboxWarning: .*/g) ?? [];

test('a code hides its own warning, and no other', async () => {
  const program = `await add('{"a":1}'); new RetryAfter(40 * 86400); new RetryAfter('PT1H');`;
  expect(warningsIn(await stderrOf(program, '--disable-warning=RELAYBOX_JSON_STRING'))).toEqual([
    expect.stringMatching(/^\[RELAYBOX_LONG_WAIT\] RelayboxWarning: RetryAfter /),
    expect.stringMatching(/^RelayboxWarning: RetryAfter .* cannot read/),
  ]);
});

test('the manual lists each code', () => {
  const codesIn = (text: string) => [...new Set(text.match(/RELAYBOX_\w+/g))].sort();
  const [section] = /^## Warnings$.*/ms.exec(readFileSync('docs/errors.md', 'utf8'));
  expect(codesIn(section)).toHaveLength(2);
  expect(codesIn(section)).toEqual(codesIn(readFileSync('shared/core/warn.ts', 'utf8')));
});

test("--trace-warnings reaches the application's function, and Error keeps its limit", async () => {
  const program = `(function placeOrder() { add('{"a":1}'); })(); console.error('limit', Error.stackTraceLimit);`;
  const stderr = await stderrOf(program, '--trace-warnings', '--stack-trace-limit=3');
  expect(stderr).toContain('at placeOrder');
  expect(stderr).toContain('limit 3');
});

test('the variants of one mistake are few, and leave room for 99 other mistakes', async () => {
  const program = `for (let n = 0; n < 200; n++) warnOnce('variant ' + n, { topic: 'one' });
    for (let n = 0; n < 200; n++) warnOnce('other ' + n);`;
  const warnings = warningsIn(await stderrOf(program));
  expect(warnings.filter((text) => text.includes('variant'))).toHaveLength(5);
  expect(warnings.filter((text) => text.includes('other'))).toHaveLength(99);
});

test.each([
  [
    'a schema that JSON does not satisfy',
    `const messages = defineMessages({ t: { schema: z.object({ by: z.record(z.string(), z.date()) }) } });
    for (const key of keys) await add({ by: { [key]: new Date() } }, { messages });`,
    'payload.by.*',
  ],
  [
    'a mapping that rounds',
    `for (const key of keys) mapRecord({ messageId: 'm', body: '{"' + key + '":9007199254740993}' },
      ({ body }) => ({ id: '1', messageType: 't', payload: JSON.parse(body) }));`,
    'message.payload.*',
  ],
])('the warning about %s quotes no key that is data', async (_, program, path) => {
  const keys = "const keys = Array.from({ length: 120 }, (_, n) => n + '@example.com');";
  const stderr = await stderrOf(keys + program);
  expect(warningsIn(stderr)).toEqual([expect.stringContaining(path)]);
  expect(stderr).not.toContain('example.com');
});
