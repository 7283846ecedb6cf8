import { expect, test } from 'vitest';
import { sqlServerNames } from '../../../../../shared/engines/sqlserver/names.ts';
import { expectations } from '../../../../../shared/engines/sqlserver/schema/drift.ts';
import { migrationSteps } from '../../../../../shared/engines/sqlserver/schema/migration-steps.ts';

const steps = migrationSteps(sqlServerNames({ outboxTable: "o'b x" }));
const all = expectations(steps);
const about = (text: string) => all.find(({ what }) => what.includes(text));

test('everything that the migrations create under a guard is expected, with a complete test and repair', () => {
  const guards = steps
    .filter(({ version }) => version !== 2)
    .flatMap(({ text }) => text.match(/^IF .* IS NULL(?:\s+AND .*)?/gm) ?? []);
  expect(all.filter(({ what }) => what.endsWith('is missing'))).toHaveLength(new Set(guards).size);
  expect(JSON.stringify(all)).not.toMatch(/undefined|OBJECT_ID\(N''\)/);
});

test('a lost key is made again with its columns and options', () => {
  expect(about('[InboxReceipts] is missing its')?.repair).toEqual([
    'ALTER TABLE [dbo].[InboxReceipts] ADD PRIMARY KEY ([Digest]) WITH (IGNORE_DUP_KEY = ON);',
  ]);
  expect(about('[OutboxLeases] is missing its')?.repair?.[0]).toContain('([Destination], [Bucket])');
});

test('an index is compared by its filter and its key columns', () => {
  expect(about('_ended] was changed')?.when).toContain("<> N'' OR");
  expect(about('InboxMessages_ended] was changed')?.when).toMatch(
    /N'processedatutcisnotnullandstatein2,4'.*N'\[ProcessedAtUtc\]'/,
  );
});

test('a column, default or index counts as missing only for a login that can see its table', () => {
  for (const part of [
    '[LockToken] of',
    'InboxMessages_default_consumer] of',
    'InboxMessages_ready] is missing',
    'InboxMessages_jobs] is missing',
  ])
    expect(about(part)?.object).toBe('[dbo].[InboxMessages]');
});
