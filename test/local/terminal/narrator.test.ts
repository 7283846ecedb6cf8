import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, test } from 'vitest';
import { InvocationFailed } from '../../../local/processes/function-process.ts';
import { maskOf } from '../../../local/secrets/mask.ts';
import { Narrator } from '../../../local/terminal/narrator.ts';
import { BROKEN_LOG_MESSAGE } from '../../../shared/message/schedule.ts';

test.each([
  ['the row of a handler', { rowId: 'row-1', messageId: 'evt_1', reason: 'declined' }, 'declined (id row-1)'],
  ['the message of the relay', { messageId: 'msg-1', reason: 'refused' }, 'refused (id msg-1)'],
  ['the destinations', { destinations: ['billing', 'audit'] }, 'billing, audit'],
])('a shortened log line names %s', (_, fields, ending) => {
  const lines: string[] = [];
  const narrator = new Narrator((line) => lines.push(line), { verbose: false });
  narrator.log('Worker', JSON.stringify({ level: 'WARN', message: 'Stuck', ...fields }));
  expect(lines).toEqual([expect.stringContaining(`WARN Stuck: ${ending}`)]);
});

function said(blob: object): string {
  const lines: string[] = [];
  new Narrator((line) => lines.push(line), { verbose: false }).log('Worker', JSON.stringify(blob));
  return lines.join().replace(/^\S+ +Worker +/, '');
}

test("a log line keeps the application's fields, and drops those that every line has", () => {
  const usual = { timestamp: 'now', service: 'shop', function_name: 'Worker', sampling_rate: 0 };
  const line = { level: 'INFO', message: 'Paid', ...usual, orderId: 'o-1', total: { cents: 5 }, reason: 7 };
  expect(said(line)).toBe('INFO Paid orderId="o-1" total={"cents":5} reason=7');
});

test("a line about a message names it by its id alone, so that the application's fields stand out", () => {
  const about = { rowId: 'r-1', source: 'shop', messageId: 'm-1', messageType: 'order.placed', attempt: 1 };
  expect(said({ level: 'INFO', message: 'Paid', ...about, cents: 5 })).toBe('INFO Paid (id r-1) cents=5');
  expect(said({ level: 'INFO', message: 'Synced', source: 'crm' })).toBe('INFO Synced source="crm"');
});

function listening() {
  const lines: string[] = [];
  const narrator = new Narrator((line) => lines.push(line.replace(/^[\d:.]+ +(\S+) +/, '$1 ')), {
    verbose: false,
  });
  const functions = [{ name: 'RelayboxBillFunction', shortName: 'Bill' }];
  narrator.follow({ functions, migrations: [] }, ({ name }, id) => `requeue ${id} of ${name}`);
  const hear = (blob: object): string[] => {
    narrator.log('RelayboxBillFunction', JSON.stringify(blob));
    return lines.splice(0);
  };
  const count = (lane: string, values: object): string[] => {
    const Metrics = Object.keys(values).map((Name) => ({ Name }));
    return hear({ _aws: { CloudWatchMetrics: [{ Metrics }] }, lane, ...values });
  };
  return { hear, count, narrator, lines };
}

test('a figure about the tables is printed only when it changes', () => {
  const { count } = listening();
  const twice = [
    { FailedMessages: 2, Backlog: 0 },
    { FailedMessages: 2, Backlog: 0 },
  ];
  expect(twice.flatMap((values) => count('paid', values))).toEqual([
    'Bill paid: 2 Failed messages to requeue or discard',
  ]);
  expect(count('paid', { FailedMessages: 2, Backlog: 1 })).toEqual(['Bill paid: 1 pending message']);
  expect(count('paid', { Handled: 4, Ingested: 1, CartsSold: 3 })).toEqual(['Bill paid: CartsSold 3']);
});

test('a delayed job is named once, and is no backlog later', () => {
  const { hear, count } = listening();
  const job = { kind: 'added', id: 'r-1', messageType: 'reminder.due', waitSeconds: 3 * 86_400 };
  expect(hear({ relayboxSteps: [job] })).toEqual(['Bill reminder.due r-1 added to the inbox, and waits 3 d']);
  for (const lane of ['reminder.due', 'billing/reminder.due', 'relaybox.unhandled'])
    expect(count(lane, { Backlog: 1 })).toEqual([]);
});

test('a large add takes a few lines, and a sender cannot move the cursor', () => {
  const step = { kind: 'stored', id: '\u001b[2J', messageType: 'paid' };
  const lines = listening().hear({ relayboxSteps: Array(5000).fill(step) });
  expect(lines.slice(9)).toEqual(['Bill paid \\u001b[2J stored in the inbox', 'Bill … and 4,990 more']);
});

test('each failure has its attempt and its wait, a stack is not repeated, and the last has a command', () => {
  const { hear } = listening();
  const about = { rowId: 'r-1', messageId: 'm-1', messageType: 'paid', reason: 'no', stack: 'Error: no' };
  const retry = { ...about, level: 'WARN', message: 'An attempt failed and will be retried' };
  expect(hear({ ...retry, attempt: 1, retryInSeconds: 4.26 })).toEqual([
    'Bill WARN paid m-1 failed on attempt 1, and runs again in 4.3 s: no (id r-1)\nError: no',
  ]);
  expect(hear({ ...retry, attempt: 2, retryInSeconds: 300 })).toEqual([
    'Bill WARN paid m-1 failed on attempt 2, and runs again in 5 min: no (id r-1)',
  ]);
  const end = { level: 'ERROR', message: 'A message failed and will not be retried', event: 'MessageFailed' };
  expect(hear({ ...about, ...end, attempt: 3 })).toEqual([
    'Bill ERROR paid m-1 is Failed after attempt 3: no (id r-1)',
    'To try it again, run:\n  requeue r-1 of RelayboxBillFunction',
  ]);
});

test('a migration and an operator are mentioned only if they have changed something', () => {
  const { hear, narrator, lines } = listening();
  const migrated = (applied: string[]) =>
    hear({ level: 'INFO', message: 'Migrated the schema', report: { applied } });
  expect([migrated(['1 tables']), migrated([])]).toEqual([["Bill migrated Relaybox's tables"], []]);
  narrator.audit.info('Operator action', { command: 'find', by: 'ada' });
  narrator.audit.info('Operator action', { command: 'discard', by: 'ada', changed: 2 });
  expect(lines).toEqual(['console discard changed 2 messages']);
});

test("the relay's retry takes one line, with its attempt and its wait", () => {
  const { hear } = listening();
  const about = { messageType: 'paid', destination: 'erp', attempt: 3, reason: 'busy' };
  expect(
    hear({ level: 'WARN', message: 'A message was not published and will be retried', ...about }),
  ).toEqual([]);
  expect(hear({ relayboxSteps: [{ kind: 'not published', id: 'm-1', waitSeconds: 20, ...about }] })).toEqual([
    'Bill WARN paid m-1 was not published to erp on attempt 3, and is sent again in 20 s: busy',
  ]);
});

test("an outage shows its type's wait, and no wait of the message", () => {
  const about = { level: 'WARN', messageType: 'paid', messageId: 'm-1', attempt: 1, reason: 'down' };
  expect(said({ ...about, message: 'An attempt failed and will be retried', retryInSeconds: 0 })).toBe(
    'WARN paid m-1 failed on attempt 1, and will run again: down',
  );
  const message = 'The message type is unavailable until a probe succeeds';
  expect(said({ ...about, message, retryInSeconds: 16 })).toBe(
    'WARN paid is unavailable, and is tried again in 16 s: down',
  );
});

test("a sweep's error is shown until it repeats, and again after a change or on request", () => {
  const { narrator, lines } = listening();
  const invoke = (message: string, event: object = { sweep: true }) =>
    narrator.invocation({ functionName: 'Bill', event, ms: 1, error: message && { message, trace: '' } });
  for (const message of ['no export', 'no export', 'no export', 'other', '', '', 'other']) invoke(message);
  invoke('other', {});
  expect(lines).toEqual([
    'Bill sweep → FAILED after 1 ms: no export',
    'Bill sweep → FAILED with the same error. Further repeats are not shown.',
    'Bill sweep → FAILED after 1 ms: other',
    'Bill sweep → done (1 ms)',
    'Bill sweep → FAILED after 1 ms: other',
    'Bill invoked → FAILED after 1 ms: other',
  ]);
});

test.each([
  { eventSourceARN: 'arn:aws:kinesis:::stream/a', kinesis: {} },
  { eventSourceARN: 7, body: '' },
  null,
])('an event with the record %j is a plain invocation', (record) => {
  const { narrator, lines } = listening();
  narrator.invocation({ functionName: 'Api', event: { Records: [record] }, ms: 1 });
  expect(lines).toEqual(['Api invoked → done (1 ms)']);
});

test.each([true, false])("a function's output shows no secret, with verbose %s", (verbose) => {
  const values = {
    long: 'hush'.repeat(99),
    pem: 'hush-one\nhush-two',
    json: '{"key":"hush-field","oauth":{"token":"hush-nested"}}',
    on: 'true',
  };
  const lines: string[] = [];
  const narrator = new Narrator((line) => lines.push(line), {
    verbose,
    mask: maskOf(new Map(Object.entries(values))),
  });
  narrator.log('Api', JSON.stringify({ level: 'INFO', message: 'Read', ...values }));
  narrator.log('Api', 'hush-two is true');
  narrator.log('Api', 'hush-nested has expired');
  narrator.invocation({
    functionName: 'Api',
    event: {},
    ms: 1,
    result: { statusCode: 401, body: 'hush-field' },
  });
  expect(lines.join()).toMatch(/Read.*\*\*\* is true.*401 \*\*\*/);
  expect(lines.join()).not.toContain('hush');
});

test("in a clone, a failure shows the application's frames, and none of Relaybox's", () => {
  const yours = [
    resolve('app/pay.ts'),
    resolve('app/shared/lambda/charge.ts'),
    resolve('shared-code/tax.ts'),
  ];
  const ours = [
    resolve('shared/inbox/attempt/run.ts'),
    resolve('dist/shared/index.js'),
    pathToFileURL('local/processes/child.ts').href,
  ];
  const stack = ['Error: declined', ...[...yours, ...ours].map((file) => `    at run (${file}:1:2)`)].join(
    '\n',
  );
  const filesIn = (lines: string[]) => lines.join().match(/(?<=at run \().*(?=:1:2)/g);
  const { hear, narrator, lines } = listening();

  expect(filesIn(hear({ level: 'WARN', message: 'Failed', stack }))).toEqual(yours);
  const error = new InvocationFailed('Api', { errorType: 'Error', errorMessage: 'declined', trace: stack });
  narrator.invocation({ functionName: 'Api', event: {}, ms: 1, error });
  expect(filesIn(lines)).toEqual(yours);
});

test.each([
  ['a broken schedule', BROKEN_LOG_MESSAGE, 'It has no next time'],
  ['a job without repeat', 'A message failed and will not be retried', 'repeat was refused: it must be true'],
])('the failure of %s is told without a requeue, which would not help', (_, message, reason) => {
  const about = { event: 'MessageFailed', messageType: 'digest', messageId: 'm-1' };
  const lines = listening().hear({ level: 'ERROR', message, ...about, reason });
  expect(lines).toEqual([expect.stringContaining(reason)]);
});

test('the warning about a missing handler names a schedule in the words of the application', () => {
  const { narrator, lines } = listening();
  narrator.unhandled('shop', 'relaybox.schedule:digest');
  expect(lines).toEqual([expect.stringContaining('no handler with a schedule for "digest"')]);
});
