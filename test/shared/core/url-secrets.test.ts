import { expect, test } from 'vitest';
import { errorText } from '../../../shared/core/error-text.ts';

const SECRET = 'Zq8xK2mW9pLr4TnB7vYcH3dF';

test.each([
  [
    `POST https://hooks.example.com/services/T01/B02/${SECRET}`,
    'POST https://hooks.example.com/services/***/***/***',
  ],
  [`to https://a.example/geo?q=O'Neil&key=${SECRET} failed`, 'to https://a.example/geo?*** failed'],
  [`(https://a.example:8443/users?mail=a@b.example&key=${SECRET}).`, '(https://a.example:8443/users?***).'],
  [`https://a.example?mail=a@b.example&key=${SECRET}`, 'https://a.example?***'],
  [`{"url":"https://a.example/bot1:${SECRET}/send","n":1}`, '{"url":"https://a.example/***/send","n":1}'],
  [`wss://app:pw@a.example/ws/v3/${SECRET}`, 'wss://***@a.example/ws/v3/***'],
  [`https://a.example/done#${SECRET}`, 'https://a.example/done#***'],
  ['https://a.example/hook/qwfpgjluyarstdhneiozxcvb', 'https://a.example/hook/***'],
  [`https://sqs-backup.s3.amazonaws.com/${SECRET}`, 'https://sqs-backup.s3.amazonaws.com/***'],
])('a reason masks the secret in %s, and stays the same if it is masked again', (text, masked) => {
  expect(errorText(text)).toBe(masked);
  expect(errorText(masked)).toBe(masked);
});

test.each([
  'POST https://pay.example.com/v1/payment_intents/search.json answered 409',
  'https://a.example/v2.1/send-mail/, https://a.example/v1beta2/models, https://a.example/1.1/users',
  'https://sqs.eu-west-1.amazonaws.com/123456789012/Orders-7.fifo',
  'https://vpce-0a-b.sqs.eu-west-1.vpce.amazonaws.com/123456789012/Orders',
  'Cannot find module file:///var/task/Index.mjs',
])('a reason keeps %s', (text) => {
  expect(errorText(text)).toBe(text);
});
