import type { TrafficResponse } from '../../../../shared/operations/responses/index.ts';
import { amount, millis } from '../../../../shared/operations/wording/format.ts';

export type Period = Pick<TrafficResponse, 'since' | 'until' | 'stepSeconds'>;

export interface Unit {
  text(value: number): string;
  /** A round value for the top of a chart with this peak. Its half is round too. */
  top(peak: number): number;
}

function roundUp(peak: number): number {
  if (peak <= 10) return Math.max(2, 2 * Math.ceil(peak / 2));
  const power = 10 ** Math.floor(Math.log10(peak) - 1);
  return power * ([12, 16, 20, 30, 40, 50, 60, 80].find((round) => round * power >= peak) ?? 100);
}

export const counts: Unit = { text: amount, top: roundUp };

export const times: Unit = {
  text: millis,
  top(peakMs) {
    const unitMs = [86_400_000, 3_600_000, 60_000].find((ms) => peakMs > 2 * ms) ?? 1;
    return unitMs * roundUp(peakMs / unitMs);
  },
};

const clock = new Intl.DateTimeFormat(undefined, { timeStyle: 'short' });
const day = new Intl.DateTimeFormat(undefined, { day: 'numeric', month: 'short' });

/** `3 Mar, 14:15`, in local time. */
export function moment(ms: number): string {
  return `${day.format(ms)}, ${clock.format(ms)}`;
}

export function startOf({ since, stepSeconds }: Period, step: number): number {
  return Date.parse(since) + step * stepSeconds * 1000;
}

/** The start of each step. */
export function stepsOf(period: Period): number[] {
  const length = (Date.parse(period.until) - Date.parse(period.since)) / 1000 / period.stepSeconds;
  return Array.from({ length }, (_, step) => startOf(period, step));
}

export function stepText(period: Period, step: number): string {
  return `${moment(startOf(period, step))} to ${clock.format(startOf(period, step + 1))}`;
}

/** Where an instant lies in the period, from 0 to 1. */
export function shareOf({ since, until }: Period, ms: number): number {
  return (ms - Date.parse(since)) / (Date.parse(until) - Date.parse(since));
}

const DAY_MINUTES = 1440;
const TICK_MINUTES = [1, 5, 15, 30, 60, 180, 360, 720, ...[1, 2, 7].map((days) => days * DAY_MINUTES)];
const MAX_TICKS = 4.5;

/** Labels at round local times. They follow the wall clock, also across a change to summer time. */
export function ticksOf(period: Period): { share: number; text: string }[] {
  const untilMs = Date.parse(period.until);
  const minutes = (untilMs - Date.parse(period.since)) / 60_000;
  const every = TICK_MINUTES.find((each) => minutes / each <= MAX_TICKS) ?? 14 * DAY_MINUTES;
  const ticks = [];
  for (let minute = 0; ; minute += every) {
    const ms = new Date(period.since).setHours(0, minute, 0, 0);
    if (!(ms < untilMs)) break;
    ticks.push({ share: shareOf(period, ms), text: (minute % DAY_MINUTES === 0 ? day : clock).format(ms) });
  }
  // A label at an edge would stick out.
  return ticks.filter(({ share }) => share > 0.02 && share < 0.95);
}
