import type { Cost } from '../harness/paired.ts';
import { mean, meanRatio } from '../harness/statistics.ts';
import type { Build } from './builds.ts';

export function headingsOf({ name }: Build): readonly string[] {
  return ['CPU', name, `÷ ${name}`, `main threads ÷ ${name}`];
}

/** The cells under `headingsOf`. */
export function cellsOf(ours: readonly Cost[], theirs: readonly Cost[]): readonly string[] {
  const times = [ours, theirs].map(costs => `${mean(costs.map(({ allThreads }) => allThreads)).toFixed(2)} µs`);
  return [...times, ratioCell(ours, theirs), ratioCell(ours, theirs, 'mainThreads')];
}

export function ratioOf(
  ours: readonly Cost[],
  theirs: readonly Cost[],
  threads: keyof Cost = 'allThreads',
): ReturnType<typeof meanRatio> {
  const figures = (costs: readonly Cost[]): readonly number[] => costs.map(cost => cost[threads]);
  return meanRatio(figures(ours), figures(theirs));
}

export function ratioCell(ours: readonly Cost[], theirs: readonly Cost[], threads?: keyof Cost): string {
  const { ratio, error } = ratioOf(ours, theirs, threads);
  return error === undefined ? ratio.toFixed(3) : `${ratio.toFixed(3)} ± ${error.toFixed(3)}`;
}

/** A table takes minutes, so each row is shown when it is known. */
export function reported(row: string[]): string[] {
  process.stderr.write(`${row.join(' | ')}\n`);
  return row;
}
