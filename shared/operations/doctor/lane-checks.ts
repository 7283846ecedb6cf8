/** The checks that judge the lanes' figures. The doctor runs them among its others, and the console at each poll. */
import { errorText } from '../../core/error-text.ts';
import type { Check, Found } from '../port/findings.ts';
import type { Deployment, Operations } from '../port/port.ts';
import { ofSharedTables } from '../reading/sharing.ts';
import { statusWithThroughput } from '../reading/throughput.ts';
import type { Finding, LaneCheckName, LaneFindings, StatusResponse } from '../responses/index.ts';
import { withClearing } from '../traffic/clearing.ts';
import { LATE_SECONDS } from '../wording/diagnosis.ts';
import { ofAlikeFailures } from './alike-failures.ts';
import { relaysOf } from './cycles.ts';
import { ofLanes } from './lane-findings.ts';
import { type SampledStatus, withReasons } from './reason-samples.ts';

/** @param figures gives every check the same answer */
export function laneChecks(
  store: Operations,
  deployment: Deployment,
  figures: () => Promise<SampledStatus>,
): Check[] {
  const relayRuns = (): Promise<boolean> =>
    relaysOf(store).then(
      ({ running }) => running,
      () => true,
    );
  const looks: Record<LaneCheckName, Check['look']> = {
    async lane() {
      const status = await figures();
      const lateSeconds = lateAfter(deployment);
      return ofLanes(status, {
        relayRuns: await relayRuns(),
        lateSeconds,
        failedReasons: status.reasons.failed,
      });
    },
    'alike-failures': async () => ofAlikeFailures(store, await figures()),
    'shared-tables': async () => ofSharedTables(await figures()),
  };
  return Object.entries(looks).map(([check, look]) => ({ check, look }));
}

/** What the checks judge. Without the throughput, a worker that works through a backlog would look like one that is stuck. */
export async function figuresToJudge(store: Operations, deployment: Deployment): Promise<SampledStatus> {
  const { lanes, more } = await statusWithThroughput(store, deployment);
  return await withReasons(store, { lanes: await withClearing(store, lanes), more });
}

/** The lanes' figures, with the findings that follow from these very figures. */
export async function statusWithFindings(
  store: Operations,
  deployment: Deployment,
): Promise<StatusResponse & LaneFindings> {
  const sampled = await figuresToJudge(store, deployment);
  const findings: Finding[] = [];
  for (const { check, look } of laneChecks(store, deployment, async () => sampled)) {
    const found = await look().catch((error: unknown) => [couldNotRun(error)]);
    findings.push(...found.map((finding) => ({ check, ...finding })));
  }
  return { lanes: sampled.lanes, more: sampled.more, findings, lateSeconds: lateAfter(deployment) };
}

export function couldNotRun(error: unknown): Found {
  const todo = 'Fix the cause above. To list missing grants, run "relaybox migrate --check".';
  return { severity: 'unknown', what: `This check could not run: ${errorText(error)}`, todo };
}

/** A lane that is late enough for a notification must have a finding. */
function lateAfter({ lateSeconds = LATE_SECONDS }: Deployment): number {
  return Math.min(LATE_SECONDS, lateSeconds);
}
