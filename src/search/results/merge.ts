import { pausing, type Steps } from '../../lib/steps.ts';
import { sum } from '../../lib/sum.ts';
import { COST, type Pace } from '../../lib/time-slices.ts';
import type { MemoryAccount } from '../memory-account.ts';
import type { Retrieval } from '../query/options.ts';
import { TopK } from '../top-k.ts';
import { compareValues, heapBytesOf, heapBytesOfRow } from '../value.ts';
import { BY_DISTANCE, type Hit, hitFromValue, orderOf } from './hit.ts';
import { type Part, valuesOfPart } from './part.ts';
import { needsBestScore, scaled } from './score-scaling.ts';

const HIT_BYTES = 128;

export function totalOf(parts: readonly Part[]): number {
  return Math.min(sum(parts.map(({ total }) => total!)), parts[0]!.knn?.k ?? Number.POSITIVE_INFINITY);
}

export function warningsOf(parts: readonly Part[]): readonly string[] {
  return [...new Set(parts.flatMap(({ warning }) => warning ?? []))];
}

/** Merges sorted sequences. There are few, so each item is compared with the next of all others. */
export function* merged<T>(
  sequences: readonly Iterator<T, undefined>[],
  compare: (a: T, b: T) => number,
): Generator<T, undefined> {
  const heads = sequences.map(each => each.next().value);
  for (;;) {
    let first = -1;
    for (let i = 0; i < heads.length; i++)
      if (heads[i] !== undefined && (first < 0 || compare(heads[i]!, heads[first]!) < 0)) first = i;
    if (first < 0) return;
    yield heads[first]!;
    heads[first] = sequences[first]!.next().value;
  }
}

/** The hits between a query's offset and its limit. Undefined marks the end of a step. */
export function* pageOfHits(
  request: Retrieval,
  parts: readonly Part[],
  memory: MemoryAccount,
  pace: Pace,
): Generator<Hit | undefined, void> {
  const { knn, skipped = 0 } = parts[0]!;
  const order = orderOf(request, knn);
  const partOrder = knn === undefined ? order : BY_DISTANCE;
  const end = Math.min(totalOf(parts), request.offset + request.limit);
  // Versions are unique only within a shard.
  const all = (): Generator<Hit, undefined> =>
    merged(
      parts.map(part => valuesOfPart(part, memory, pace).map(hitFromValue)),
      (a, b) => partOrder(a, b) || compareValues(a.key, b.key),
    );
  // A shard's best neighbour may not be among the nearest of all shards.
  let bestScore = knn === undefined ? Math.max(...parts.map(part => part.bestScore ?? 0)) : 0;
  if (knn !== undefined && needsBestScore(request))
    for (const { score } of all().take(totalOf(parts))) {
      bestScore = Math.max(bestScore, score);
      if (pace.spend(2 * COST.lookup)) yield;
    }
  const hits =
    order === partOrder
      ? all()
      : yield* pausing(reordered(all().take(totalOf(parts)), new TopK<Hit>(end, order), memory, pace));
  let position = skipped;
  for (const hit of hits) {
    if (position >= end) return;
    if (position++ >= request.offset) yield scaled(hit, request.options, bestScore);
    if (pace.spend(2 * COST.lookup + 20 * parts.length)) yield;
  }
}

function* reordered(hits: Iterable<Hit>, top: TopK<Hit>, memory: MemoryAccount, pace: Pace): Steps<readonly Hit[]> {
  for (const hit of hits) {
    const dropped = top.add(hit);
    if (dropped !== hit) memory.hold(heapBytesOfHit(hit) - (dropped ? heapBytesOfHit(dropped) : 0));
    if (pace.spend(4 * COST.lookup)) yield;
  }
  return yield* top.sorted(pace);
}

export function heapBytesOfHit({ key, sortKey, row }: Hit): number {
  return HIT_BYTES + heapBytesOf(key) + heapBytesOf(sortKey) + heapBytesOfRow(row);
}
