import type { Responses } from '../../../shared/operations/operate.ts';
import type { Count, Finding, LaneStatus, Severity } from '../../../shared/operations/responses/index.ts';
import { troublesOf } from '../../../shared/operations/wording/diagnosis.ts';
import { plural, total } from '../../../shared/operations/wording/format.ts';

/**
 * Sums up the overview. Undefined if all looks well, but that cannot be said for sure.
 * @param findings those that the page lists
 * @param isChecked whether the checks of the server and the tables have answered
 */
export function headline(
  { lanes, lateSeconds, sqsConsumers }: Responses['status'],
  findings: readonly Finding[],
  isChecked: boolean,
): string | undefined {
  if (findings.length > 0) return countOf(findings);
  // The next two are normal in small numbers, so they have no finding.
  const retries = retriesIn(lanes);
  if (retries.count > 0) return `${plural(retries, 'message is', 'messages are')} being retried`;
  if (lanes.some((status) => troublesOf(status, lateSeconds).length > 0)) return 'Some messages are held up';
  if (!isChecked) return undefined;
  return sqsConsumers ? 'The outbox and the inbox are flowing' : 'Everything is flowing';
}

/** A lane in which no retry was found does not make the sum an estimate. */
export function retriesIn(lanes: readonly LaneStatus[]): Count {
  return total(lanes.map(({ retries }) => retries).filter(({ count }) => count > 0));
}

function countOf(findings: readonly Finding[]): string {
  const having = (wanted: Severity): number => findings.filter(({ severity }) => severity === wanted).length;
  const [problems, warnings, unknown] = [having('problem'), having('warning'), having('unknown')];
  if (problems + warnings === 0) return `${plural(unknown, 'check')} could not run`;
  if (problems === 0) return `${plural(findings.length, 'thing')} to look at`;
  const others = [
    warnings > 0 && plural(warnings, 'warning'),
    unknown > 0 && `${plural(unknown, 'check')} that could not run`,
  ].filter(Boolean);
  const besides = others.length > 0 ? `, besides ${others.join(' and ')}` : '';
  return `${plural(problems, 'problem needs', 'problems need')} your attention${besides}`;
}
