import { jobSource } from '../../message/job-key.ts';
import { runType } from '../../message/schedule.ts';
import type { JobKey, Operations } from '../port/port.ts';
import type { ListedMessage } from '../responses/index.ts';
import { isSchedule } from '../wording/schedules.ts';
import { listed } from './list.ts';

const LATEST_RUNS = 5;

/** The stored key of a schedule's runs. */
export function runKey(consumer: string, messageType: string, jobKey: string): JobKey {
  return { consumer, source: jobSource(runType(messageType)), partitionKey: jobKey };
}

/** The latest runs of a schedule's key, in any state and newest first. Empty for any other message. */
export async function latestRuns(store: Operations, schedule: ListedMessage): Promise<ListedMessage[]> {
  const { lane, jobKey = '' } = schedule;
  if (lane.box !== 'inbox' || !isSchedule(schedule)) return [];
  const jobs = await store.newestJobs([runKey(lane.consumer, lane.messageType, jobKey)], LATEST_RUNS);
  const ids = jobs.map((job) => job.text('id'));
  const runs = (await store.listed('inbox', ids)).map((row) => listed('inbox', row));
  return runs.sort((a, b) => b.createdAt.localeCompare(a.createdAt));
}
