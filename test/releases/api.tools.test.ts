import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { resolve } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { acceptedInApi, unaccepted } from './accepted.ts';
import { apiBreaks, declare } from './api-breaks.ts';
import { recorded, releases } from './releases.ts';

mkdirSync('.local', { recursive: true });
const folder = mkdtempSync(resolve('.local/api-'));
let breaks: string[][];
beforeAll(async () => {
  await declare(folder);
  breaks = await apiBreaks(releases.map((release) => recorded(release, 'api.d.ts')), folder);
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

test.each(releases)('a program that was written for $version still compiles', (release) => {
  expect(unaccepted(breaks[releases.indexOf(release)], acceptedInApi[release.version])).toEqual([]);
});

test('the guard notices each kind of break, and accepts additions', async () => {
  const imagined = `
declare namespace relaybox {
  export { Gone, Backoff, DestinationLimits, Logger, Rejected, backoffSeconds, newId }
}
declare const Gone: number;
declare interface Backoff { firstSeconds: number; factor: number; jitter?: number; }
declare interface DestinationLimits { type: 'sqs' | 'sns' | 'eventbridge'; }
declare interface Logger {
  debug(message: string | Error, fields?: Record<string, unknown>): void;
  info(message: string, fields?: Record<string, unknown>): void;
  warn(message: string, fields?: Record<string, unknown>): void;
  error(message: string, fields?: Record<string, unknown>): void;
}
declare class Rejected {
  protected explain(): string;
  constructor(reason: string);
}
declare function backoffSeconds(): number;
declare function newId(): number;
`;
  expect((await apiBreaks([imagined], folder)).flat().sort()).toEqual([
    'relaybox Backoff.jitter is gone or has another type',
    'relaybox Backoff.jitter refuses what it took',
    'relaybox Backoff.maxSeconds refuses what it took',
    'relaybox Gone is gone',
    'relaybox Logger.debug is gone or has another type',
    'relaybox Rejected.explain is gone or has another type',
    'relaybox backoffSeconds is gone or has another type',
    'relaybox backoffSeconds refuses what it took',
    'relaybox newId is gone or has another type',
  ]);
});
