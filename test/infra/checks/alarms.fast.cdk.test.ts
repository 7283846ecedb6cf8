import type { CfnFunction } from 'aws-cdk-lib/aws-lambda';
import { describe, expect, test } from 'vitest';
import { failuresOf, service } from '../../support/infra/services.ts';

function failures(level: string, enabled = true): string[] {
  return failuresOf('alarms', (app) => {
    const { maintain, migration } = service(app, 'Shop', () => ({ monitoring: { enabled } }));
    for (const { function: fn } of [maintain, migration])
      (fn.node.defaultChild as CfnFunction).addPropertyOverride('LoggingConfig.ApplicationLogLevel', level);
  });
}

describe("Lambda's application log level", () => {
  test.each(['WARN', 'ERROR', 'FATAL'])('%s fails on a function whose metrics alarms read', (level) => {
    expect(failures(level)).toEqual([
      expect.stringMatching(new RegExp(`Maintain.*ApplicationLogLevel is ${level}, so Lambda drops`, 's')),
    ]);
  });

  test('INFO keeps the metrics', () => {
    expect(failures('INFO')).toEqual([]);
  });

  test('does not matter without alarms', () => {
    expect(failures('WARN', false)).toEqual([]);
  });
});
