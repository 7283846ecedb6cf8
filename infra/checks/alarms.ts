import type { DeploymentFacts, Role } from './facts.ts';
import { fail, pass, type Result, warning } from './finding.ts';

/** Lambda gives a line without a level, such as a metric line, the level INFO. */
const ABOVE_INFO = ['WARN', 'ERROR', 'FATAL'];
/** The alarms depend on these functions' metrics. */
const REPORTING: readonly Role[] = ['maintain', 'relay', 'ingest', 'handler', 'consumer'];

/** Finds what the alarms cannot see. */
export function checkAlarms(facts: DeploymentFacts): Result[] {
  return [...unwatchedQueues(facts), ...droppedMetrics(facts)];
}

function unwatchedQueues({ watchedQueues }: DeploymentFacts): Result[] {
  return watchedQueues.map(({ id, otherAccount, deadLettersWatched }) => {
    if (otherAccount)
      return warning(
        id,
        'The queue is in another account, so no alarm in this account watches it or its dead-letter queue',
        "create the alarms in the queue's account, then accept this finding",
      );
    if (deadLettersWatched) return pass(id, 'The queue is covered by alarms');
    return warning(
      id,
      'No alarm watches the dead-letter queue, because its ARN could not be determined',
      'set queueFacts: { deadLetterQueue: { arn } }',
    );
  });
}

function droppedMetrics({ monitored, functions }: DeploymentFacts): Result[] {
  if (!monitored) return [];
  return functions
    .filter(({ role, logLevel = 'INFO' }) => REPORTING.includes(role) && ABOVE_INFO.includes(logLevel))
    .map(({ id, logLevel }) =>
      fail(
        id,
        `The function's ApplicationLogLevel is ${logLevel}, so Lambda drops the log lines that carry its metrics. An alarm without data stays silent`,
        'set the application log level to INFO, or remove it. To log less, remove it and set POWERTOOLS_LOG_LEVEL',
      ),
    );
}
