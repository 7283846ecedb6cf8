import { barsPath, linePath, stacked, type Values } from './shapes.ts';

export interface Drawn {
  /** Bars are stacked in their order. */
  readonly shape: 'bars' | 'line' | 'dotted';
  readonly hue: 'indigo' | 'red' | 'amber' | 'blue' | 'teal' | 'pink' | 'grey';
  readonly values: Values;
}

function heightsOf(series: readonly Drawn[]): number[] {
  return stacked(series.filter(({ shape }) => shape === 'bars').map(({ values }) => values));
}

export function peakOf(series: readonly Drawn[]): number {
  return Math.max(
    1,
    ...heightsOf(series),
    ...series.flatMap(({ values }) => values.map((value) => value ?? 0)),
  );
}

interface PlotProps {
  readonly series: readonly Drawn[];
  readonly top: number;
  /** The steps that are only partly counted. Their bars are pale, so that they don't look like a drop. */
  readonly partial?: readonly boolean[] | undefined;
  readonly barWidth: number;
}

/** The series alone, stretched to the size of their parent. */
export function Plot({ series, top, partial = [], barWidth }: PlotProps) {
  const paths = series.map(({ shape, hue, values }, at) => {
    if (shape !== 'bars') return <path class={`${shape} ${hue}`} d={linePath(values, top)} />;
    const below = heightsOf(series.slice(0, at));
    const whole = values.map((value, step) => (partial[step] ? null : value));
    const pale = values.map((value, step) => (partial[step] ? value : null));
    return (
      <>
        <path class={`bars ${hue}`} d={barsPath(whole, below, top, barWidth)} />
        <path class={`bars ${hue} pale`} d={barsPath(pale, below, top, barWidth)} />
      </>
    );
  });
  return (
    <svg
      class="plot"
      viewBox={`0 0 ${series[0]?.values.length ?? 1} 100`}
      preserveAspectRatio="none"
      aria-hidden="true"
    >
      {paths}
    </svg>
  );
}
