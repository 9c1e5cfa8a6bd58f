/** Adds one histogram's counts to another. */
export function addCounts(to: number[], counts: ArrayLike<number>): void {
  for (let bucket = 0; bucket < counts.length; bucket++) to[bucket] = (to[bucket] ?? 0) + counts[bucket]!;
}
