import type { Sample } from '../harness/duel.ts';
import { percent } from '../harness/report.ts';
import { median, pairwiseRatio } from '../harness/statistics.ts';
import type { Build } from './builds.ts';
import type { RING_LOADS } from './cpu-time.ts';
import type { Family } from './family-loads.ts';
import type { Command } from './loads.ts';

/** The options of every part of a comparison. A part returns a Markdown table. */
export interface Comparison {
  readonly builds: readonly [checkout: Build, commit: Build];
  readonly commands: readonly Command[];
  readonly families: readonly Family[];
  readonly ringLoads: readonly (keyof typeof RING_LOADS)[];
  /** The depths for `ringLoads`. */
  readonly pipelines: readonly number[];
  readonly rounds: number;
  /** The approximate duration of one side's turn, or as in `PairedLength`. */
  readonly seconds: number;
}

type Figure = 'cpuUs' | 'requestsPerSecond' | 'p99Ms' | 'noise';

const figures = (samples: readonly Sample[], figure: Figure) => samples.map(sample => sample[figure]!);

export const medianOf = (samples: readonly Sample[], figure: Figure) => median(figures(samples, figure));

/** The median and the range of `a ÷ b` over the rounds. */
export function ratioCell(a: readonly Sample[], b: readonly Sample[], figure: Figure): string {
  const ratio = pairwiseRatio(figures(a, figure), figures(b, figure));
  return `${ratio.median.toFixed(2)} (${ratio.min.toFixed(2)}–${ratio.max.toFixed(2)})`;
}

export const cpuCell = (samples: readonly Sample[]) => `${medianOf(samples, 'cpuUs').toFixed(1)} µs`;

export const noiseCell = (samples: readonly Sample[]) => percent(medianOf(samples, 'noise'));

/** The results of consecutive rounds. */
export async function repeat<T>(rounds: number, measure: () => Promise<T>): Promise<T[]> {
  const results: T[] = [];
  while (results.length < rounds) results.push(await measure());
  return results;
}
