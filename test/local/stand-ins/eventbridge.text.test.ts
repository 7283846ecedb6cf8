import { expect, test } from 'vitest';
import { eventText } from '../../../local/stand-ins/eventbridge.ts';
import { unsendable } from '../../../shared/core/text.ts';

test('an event whose detail has half of an emoji can go to a queue', () => {
  const text = eventText('id', { Source: 'shop', DetailType: 'noted', Detail: '{"note":"😀\ud83d"}' });
  expect(unsendable(text)).toBe(false);
  expect(text).toContain('😀');
  expect(JSON.parse(text).detail).toEqual({ note: '😀\ud83d' });
});
