import { expect, test } from 'vitest';
import { synthProblems } from '../../support/infra/checked-app.ts';
import { theApp } from '../../support/infra/the-app.ts';

const source = 'payments-service';
const queueArn = 'arn:aws:sqs:eu-west-1:123456789012:in';

function problemsWith(context: Record<string, unknown>): string {
  return synthProblems({ stack: theApp(context) });
}

test('queueFacts in the context resolve the unknowns of an existing queue', () => {
  expect(problemsWith({ 'relaybox:inboxes': [{ source, queueArn }] })).toContain('UNKNOWN visibility');
  const queueFacts = {
    visibilitySeconds: 180,
    retentionDays: 4,
    encryption: 'sqs',
    deadLetterQueue: { maxReceiveCount: 5, retentionDays: 14, fifo: false },
  };
  expect(problemsWith({ 'relaybox:inboxes': [{ source, queueArn, queueFacts }] })).not.toContain('UNKNOWN');
});

test('declared facts that break a rule fail the synth', () => {
  const queueFacts = { visibilitySeconds: 30, deadLetterQueue: false, retentionDays: 4, encryption: 'sqs' };
  const said = problemsWith({ 'relaybox:inboxes': [{ source, queueArn, queueFacts }] });
  expect(said).toContain('FAIL visibility');
  expect(said).toContain('FAIL receive-count');
});

test('a finding is accepted in the context', () => {
  const said = problemsWith({
    'relaybox:inboxes': [{ source, queueArn, queueFacts: { visibilitySeconds: 30 } }],
    'relaybox:acceptedFindings': [{ check: 'visibility', reason: 'raised next week' }],
  });
  expect(said).not.toContain('FAIL');
});

test('invalid facts are listed by path in one error', () => {
  const context = {
    'relaybox:inboxes': [{ source, queueArn, queueFacts: { visibility: 30, encryption: 'rot13' } }],
    'relaybox:acceptedFindings': [{ check: 'everything' }],
  };
  expect(() => theApp(context)).toThrow(
    /queueFacts\.encryption must be one of none, sqs.*queueFacts\.visibility is unknown.*acceptedFindings\.0\.check must be one of lease/,
  );
});
