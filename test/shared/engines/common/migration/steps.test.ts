import { expect, test } from 'vitest';
import { stepsOf } from '../../../../../shared/engines/common/migration/steps.ts';

const FILE = '-- step: first\nSELECT\n1;\n-- step: second, concurrently\nSELECT 2;\n';

test.each([
  ['CRLF', FILE.replaceAll('\n', '\r\n')],
  ['CR', FILE.replaceAll('\n', '\r')],
  ['a byte order mark', `\uFEFF${FILE}`],
])('a file with %s has the same steps', (_, file) => {
  expect(stepsOf(1, file, {})).toMatchObject([
    { name: 'first', text: 'SELECT\n1;' },
    { name: 'second', text: 'SELECT 2;', mode: 'index' },
  ]);
});
