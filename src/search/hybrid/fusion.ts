// A shard answers `FT.HYBRID` with two parts: its hits of the text subquery, then those of the vector subquery. The
// coordinator merges the parts of each subquery before it combines them, so ranks are those among all shards.

import type { Steps } from '../../lib/steps.ts';
import { COST, Pace } from '../../lib/time-slices.ts';
import { SCORE_PROPERTY } from '../aggregate/aggregate-request.ts';
import type { MemoryAccount } from '../memory-account.ts';
import { type Hit, hitToValue } from '../results/hit.ts';
import { heapBytesOfHit, pageOfHits, warningsOf } from '../results/merge.ts';
import { decodeParts, type Part, PartWriter, SKIPPED_PART } from '../results/part.ts';
import { TopK } from '../top-k.ts';
import { compareValues, type Row, type Value } from '../value.ts';
import type { VectorSpec } from '../vector/vector-spec.ts';
import type { HybridRequest } from './hybrid-request.ts';

/** A document that at least one subquery has found, with its scores. */
interface Fused {
  readonly hit: Hit;
  text?: number;
  vector?: number;
  combined: number;
}

const FUSED_BYTES = 192;

/** Redis's scores. Under `IP`, the score grows with the distance. */
const SCORE_OF_DISTANCE: Readonly<Record<VectorSpec['metric'], (distance: number) => number>> = {
  L2: distance => 1 / (1 + distance),
  IP: distance => (1 + distance) / 2,
  COSINE: distance => 1 - distance / 2,
};

/** @returns the input of the aggregation: one part, with the best document first. */
export function* fuse(request: HybridRequest, parts: readonly Part[], memory: MemoryAccount): Steps<readonly Part[]> {
  const pace = new Pace();
  const documents = yield* collect(request, parts, memory, pace);
  const top = new TopK<Fused>(
    request.aggregation.offset + request.aggregation.limit,
    (a, b) => b.combined - a.combined || a.hit.version - b.hit.version || compareValues(a.hit.key, b.hit.key),
  );
  for (const fused of documents.values()) {
    top.add(fused);
    if (pace.spend(2 * COST.lookup)) yield;
  }
  const part = new PartWriter({ fingerprint: parts[0]!.fingerprint, progress: 1, total: documents.size }, memory, pace);
  for (const fused of yield* top.sorted(pace))
    if (part.add(hitToValue(fused.hit.key, fused.hit, rowOf(request, fused))) || pace.spend(20 * request.loaded.length))
      yield;
  return decodeParts(part.finish());
}

export function hybridWarningsOf(parts: readonly Part[]): readonly string[] {
  if (parts.includes(SKIPPED_PART)) return warningsOf(parts);
  return [
    ...warningsOf(partsOf('text', parts)).map(warning => `${warning} (SEARCH)`),
    ...warningsOf(partsOf('vector', parts)).map(warning => `${warning} (VSIM)`),
  ];
}

function partsOf(subquery: 'text' | 'vector', parts: readonly Part[]): readonly Part[] {
  return parts.filter((_, i) => i % 2 === Number(subquery === 'vector'));
}

function* collect(
  request: HybridRequest,
  parts: readonly Part[],
  memory: MemoryAccount,
  pace: Pace,
): Steps<ReadonlyMap<string, Fused>> {
  const documents = new Map<string, Fused>();
  for (const subquery of ['text', 'vector'] as const) {
    const own = partsOf(subquery, parts);
    let rank = 0;
    for (const hit of pageOfHits(request[subquery], own, memory, pace)) {
      if (hit === undefined) {
        yield;
        continue;
      }
      const fused = documents.getOrInsertComputed(hit.key, () => {
        memory.hold(FUSED_BYTES + heapBytesOfHit(hit));
        return { hit, combined: 0 };
      });
      const score = subquery === 'text' ? hit.score : SCORE_OF_DISTANCE[own[0]!.metric!](hit.sortKey as number);
      fused[subquery] = score;
      fused.combined += request.combination.share(subquery, ++rank, score);
    }
  }
  return documents;
}

/** The properties in Redis's order. A combined score with a name of its own is not also `__score`. */
function rowOf({ textScoreAs, similarity, combination, loaded }: HybridRequest, fused: Fused): Row {
  const row: Row = new Map();
  const set = (name: string | undefined, value: Value | undefined): void => {
    if (name !== undefined && value !== undefined) row.set(name, value);
  };
  set(textScoreAs, fused.text);
  for (const { as } of loaded)
    set(as, as === SCORE_PROPERTY && combination.as === undefined ? fused.combined : fused.hit.row.get(as));
  set(similarity.as, fused.vector);
  set(combination.as, fused.combined);
  for (const [name, value] of fused.hit.row) if (!row.has(name)) row.set(name, value);
  return row;
}
