import { expect, test } from 'vitest';
import { shortNames } from '../../../local/assembly/short-names.ts';

/** Each function is `<stack> <name>`, and then the role and the id of its construct, if it has one. */
function shortNamesOf(functions: string[], messageTypes: string[] = []) {
  const resources = functions.map((text) => {
    const [stack, name, role, ...id] = text.split(' ');
    const part = role && { role, id: id.join(' ') };
    const notes = [
      {
        template: 'template',
        logicalId: name,
        path: `/${stack}/${name}/${id}/Function/Resource`,
        part,
        handles: { messageTypes },
      },
    ];
    return { name, logicalId: name, stack: { name: stack, file: 'template', notes } };
  });
  return [...shortNames(resources).values()];
}

test('a function is named after its construct, in one word', () => {
  const functions = [
    'Shop A relay Relay',
    'Shop B ingest Ingest-clinic-fifo',
    'Shop C handler Send bill',
    'Shop Api',
  ];
  expect(shortNamesOf(functions)).toEqual(['Relay', 'Ingest', 'Send-bill', undefined]);
});

test('namesakes are told apart by their inbox or their stack', () => {
  const functions = [
    'Shop A ingest Ingest-a',
    'Shop B ingest Ingest-b',
    'Shop C relay Relay',
    'Bank D relay Relay',
  ];
  expect(shortNamesOf(functions)).toEqual(['Ingest-a', 'Ingest-b', 'Shop-Relay', 'Bank-Relay']);
});

test("a short name takes neither another function's name nor a message type", () => {
  const functions = ['Shop A handler Bill', 'Shop Bill', 'Shop B handler Paid'];
  expect(shortNamesOf(functions, ['Paid'])).toEqual(['Shop-Bill', undefined, 'Shop-Paid']);
});

test('namesakes in one stack are told apart by the constructs around them', () => {
  const functions = ['Shop Orders relay Relay', 'Shop Eu/Box relay Relay', 'Shop Us/Box relay Relay'];
  expect(shortNamesOf(functions)).toEqual(['Orders-Relay', 'Eu-Box-Relay', 'Us-Box-Relay']);
});

test("a construct's id does not take the name that a stack gives", () => {
  const functions = ['Bank A relay Relay', 'Shop Bank relay Relay', 'Shop B relay Relay'];
  expect(shortNamesOf(functions)).toEqual(['Bank-Relay', 'Shop-Bank-Relay', 'B-Relay']);
});
