/** A chart's paths. One step is one unit wide, and the plot is 100 units high. Null is never drawn. */

export type Values = readonly (number | null)[];

/** Even one failure among thousands of messages must be seen. */
const LEAST_HEIGHT = 1.5;

/** The sum of these series at each step. */
export function stacked(series: readonly Values[]): number[] {
  const [first = []] = series;
  return first.map((_, step) => series.reduce((sum, values) => sum + (values[step] ?? 0), 0));
}

/** Bars that stand on `below`. */
export function barsPath(values: Values, below: Values, top: number, width: number): string {
  const bars = values.map((value, step) => {
    if (!value) return '';
    const base = 100 - (100 * (below[step] ?? 0)) / top;
    const height = Math.max(LEAST_HEIGHT, (100 * value) / top);
    return `M${step + (1 - width) / 2} ${base}v${-height}h${width}v${height}z`;
  });
  return bars.join('');
}

/** A line that breaks at each null. A value between two nulls is a short dash. */
export function linePath(values: Values, top: number): string {
  const parts = values.map((value, step) => {
    if (value === null) return '';
    const y = 100 - (100 * value) / top;
    return values[step - 1] == null ? `M${step + 0.2} ${y}h0.6` : `L${step + 0.5} ${y}`;
  });
  return parts.join('');
}

/** The runs of consecutive steps that are flagged. */
export function runsOf(flags: readonly boolean[]): { from: number; length: number }[] {
  const runs: { from: number; length: number }[] = [];
  for (const [step, flag] of flags.entries()) {
    if (!flag) continue;
    const last = runs.at(-1);
    if (last && flags[step - 1]) last.length++;
    else runs.push({ from: step, length: 1 });
  }
  return runs;
}

export function percent(share: number): string {
  return `${100 * share}%`;
}
