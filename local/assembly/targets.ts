import { parseNumbers } from '../../shared/message/numbers.ts';
import type { Target } from '../app.ts';
import { valueAt } from '../stand-ins/event-pattern.ts';
import { awsCron, type Timing } from '../triggers/schedule.ts';

/** A target of `AWS::Events::Rule` or `AWS::Scheduler::Schedule`. */
export interface TargetProperties {
  readonly Arn: string;
  readonly Input?: string;
  readonly InputPath?: string;
  readonly InputTransformer?: {
    readonly InputPathsMap?: Record<string, string>;
    readonly InputTemplate: string;
  };
  readonly SqsParameters?: { readonly MessageGroupId?: string };
}

const ARNS = [
  ['queue', /^arn:aws:sqs:.*:([\w.-]+)$/],
  ['topic', /^arn:aws:sns:.*:([\w.-]+)$/],
  ['bus', /^arn:aws:events:.*:event-bus\/([\w./-]+)$/],
  ['function', /^arn:aws:lambda:.*:function:([\w-]+)/],
] as const;

/** Undefined for a service that is not emulated. */
export function targetOf(target: TargetProperties): Target | undefined {
  const { Input, InputPath, InputTransformer } = target;
  for (const [kind, pattern] of ARNS) {
    const name = pattern.exec(target.Arn)?.[1];
    if (name)
      return {
        kind,
        name,
        groupId: target.SqsParameters?.MessageGroupId,
        input: (event) => inputOf(target, event),
        shaping: { Input, InputPath, InputTransformer },
      };
  }
  return undefined;
}

/** A function's name may carry an alias after a colon. */
export function nameIn(nameOrArn: string): string {
  return targetOf({ Arn: nameOrArn })?.name ?? nameOrArn.replace(/:.*/, '');
}

function inputOf({ Input, InputPath, InputTransformer }: TargetProperties, event: string): string {
  // Large integers must reach the target with their digits.
  const { rawJSON } = JSON as unknown as { rawJSON(text: string): unknown };
  const parsed = () => parseNumbers(event, ({ digits }) => rawJSON(digits));
  const at = (path: string) => valueAt(parsed(), path.slice(1).replace(/\[(\d+)\]/g, '.$1'));
  if (InputPath !== undefined) return JSON.stringify(at(InputPath) ?? null);
  if (InputTransformer === undefined) return Input ?? event;
  const paths: Record<string, string> = { 'aws.events.event.json': '$', ...InputTransformer.InputPathsMap };
  // A placeholder is plain text inside a string, and JSON outside of one.
  return InputTransformer.InputTemplate.replace(/"(?:[^"\\]|\\.)*"|<[\w.-]+>/g, (part) =>
    part.replace(/<([\w.-]+)>/g, (placeholder, name: string) => {
      const path = paths[name];
      if (path === undefined) return placeholder;
      const json = JSON.stringify(at(path) ?? '');
      return part === placeholder ? json : json.replace(/(?<!\\)"/g, '');
    }),
  );
}

const UNIT_MS: Readonly<Record<string, number>> = { minute: 60_000, hour: 3_600_000, day: 86_400_000 };

/** Reads `rate(…)` and `cron(…)`. Undefined for any other expression. */
export function timingOf(expression: string, timezone = 'UTC'): Timing | undefined {
  const [, count, unit = ''] = /^rate\((\d+) (minute|hour|day)s?\)$/.exec(expression) ?? [];
  if (count) return { everyMs: Number(count) * Number(UNIT_MS[unit]) };
  const cron = /^cron\((.+)\)$/.exec(expression)?.[1] ?? '';
  try {
    awsCron(cron, timezone).nextRun();
    return { cron, timezone };
  } catch {
    return undefined;
  }
}
