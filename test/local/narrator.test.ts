import { expect, test } from 'vitest';
import { Narrator } from '../../local/narrator.ts';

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
