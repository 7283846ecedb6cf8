import { expect, test } from 'vitest';
import { variablesOf } from '../../../infra/constructs/environment.ts';
import { existingDatabase, theApp } from '../../support/infra/the-app.ts';

test.each([
  ['its own 14 days of backups', {}, '15', undefined],
  ['35 days of backups', { 'relaybox:backupDays': 35 }, '36', '37'],
  ["a trial's one day", { 'relaybox:trial': true }, undefined, undefined],
  ['backups that it does not know', existingDatabase, undefined, undefined],
])(
  "the app's outbox outlasts the backups, and its inbox the outbox, with %s",
  (_, context, outbox, inbox) => {
    const variables = variablesOf(theApp(context).relaybox.maintain.function);
    expect(variables['RELAYBOX_OUTBOX_RETENTION_DAYS']).toBe(outbox);
    expect(variables['RELAYBOX_INBOX_RETENTION_DAYS']).toBe(inbox);
  },
);

test.each([
  ['postgres', 'public'],
  ['sqlserver', 'dbo'],
])('on %s, the app keeps its tables in %s', (engine, schema) => {
  const { relaybox } = theApp({ 'relaybox:engine': engine });
  expect(variablesOf(relaybox.migration.function)['RELAYBOX_SCHEMA']).toBe(schema);
});
