/** Unix milliseconds, inclusive. */
export interface TimeRange {
  readonly fromMs: number;
  readonly toMs: number;
}

export function includes({ fromMs, toMs }: TimeRange, ms: number): boolean {
  return fromMs <= ms && ms <= toMs;
}

export function lengthOf({ fromMs, toMs }: TimeRange): number {
  return toMs - fromMs + 1;
}

/** The moments within `bounds` that pass a test, whose result can change only at the ends of those ranges. */
export function rangesWhere(bounds: readonly TimeRange[], test: (ms: number) => boolean): readonly TimeRange[] {
  const starts = [...new Set(bounds.flatMap(({ fromMs, toMs }) => [fromMs, toMs + 1]))].sort((a, b) => a - b);
  const ranges: TimeRange[] = [];
  for (const [i, next] of starts.slice(1).entries()) {
    if (!test(next - 1)) continue;
    const fromMs = ranges.at(-1)?.toMs === starts[i]! - 1 ? ranges.pop()!.fromMs : starts[i]!;
    ranges.push({ fromMs, toMs: next - 1 });
  }
  return ranges;
}
