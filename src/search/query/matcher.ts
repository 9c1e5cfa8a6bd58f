import type { Steps } from '../../lib/steps.ts';
import { sum } from '../../lib/sum.ts';
import { COST } from '../../lib/time-slices.ts';
import type { IndexContent } from '../index/index-content.ts';
import type { MemoryAccount } from '../memory-account.ts';
import { IdCollector, type Ids, positionIn, withoutIds } from './ids.ts';
import type { Proximity } from './syntax.ts';

/** A clause of a query, bound to the content of an index. */
export interface Matcher {
  /** An upper bound of the matches. An intersection starts with its smallest part. */
  readonly estimate: number;
  /** For highlighting: the clauses whose words count, and the clause's own words. */
  readonly parts?: readonly Matcher[];
  readonly terms?: readonly number[];
  /** @param among undefined for all documents. */
  select(among: Ids | undefined): Steps<Ids>;
  /** Reports the relevance of documents that match. Absent if the clause has no words. */
  readonly score?: ((ids: Ids, add: (id: number, score: number) => void) => Steps<void>) | undefined;
  /** Appends where the clause's words are in a document, in any order. The caller gives their memory back. */
  readonly positions?: ((id: number, list: number[]) => void) | undefined;
}

export function everything({ documents, pace }: IndexContent): Matcher {
  return {
    estimate: documents.size,
    *select(among) {
      return among ?? (yield* documents.allIds(pace));
    },
  };
}

export function complement(content: IndexContent, excluded: Matcher): Matcher {
  return {
    estimate: content.documents.size,
    *select(among) {
      const matches = yield* excluded.select(among);
      return yield* withoutIds(yield* everything(content).select(among), matches, content.pace);
    },
  };
}

/** Matches everything, and raises the score of what the part matches. */
export function optional(content: IndexContent, part: Matcher): Matcher {
  return { ...everything(content), parts: [part], score: scoreOfAny([part]) };
}

export function weighted(part: Matcher, weight: number): Matcher {
  const { score } = part;
  return { ...part, score: score && ((ids, add) => score(ids, (id, value) => add(id, weight * value))) };
}

export function union({ documents, pace }: IndexContent, parts: readonly Matcher[]): Matcher {
  return {
    estimate: sum(parts.map(({ estimate }) => estimate)),
    *select(among) {
      const found = new IdCollector(documents.idLimit);
      for (const part of parts) {
        const ids = yield* part.select(among);
        yield* pace.inBlocks(0, ids.length, 10, (from, to) => {
          for (let i = from; i < to; i++) found.add(ids[i]!);
        });
      }
      return yield* found.finish(pace);
    },
    score: scoreOfAny(parts),
    positions: positionsOfAll(parts),
    parts,
  };
}

/** A matcher of alternatives, which scores by the best of them instead of their sum. */
export function scoredByBest(
  { pace }: IndexContent,
  matcher: Matcher,
  alternatives: () => Iterable<Matcher>,
  memory: MemoryAccount,
): Matcher {
  function* score(ids: Ids, add: (id: number, score: number) => void): Steps<void> {
    const bytes = 2 * Float64Array.BYTES_PER_ELEMENT * ids.length;
    memory.hold(bytes, 'external');
    const best = new Float64Array(ids.length);
    for (const part of alternatives()) {
      if (part.score === undefined) continue;
      const matches = yield* part.select(ids);
      const sums = new Float64Array(matches.length);
      yield* part.score(matches, (id, value) => {
        const [inPart, inAll] = [positionIn(matches, id), positionIn(ids, id)];
        sums[inPart]! += value;
        best[inAll] = Math.max(best[inAll]!, sums[inPart]!);
      });
    }
    yield* pace.inBlocks(0, ids.length, 100, (from, to) => {
      for (let i = from; i < to; i++) add(ids[i]!, best[i]!);
    });
    memory.hold(-bytes, 'external');
  }
  return { ...matcher, score: matcher.score && score };
}

export function intersection(
  { pace }: IndexContent,
  parts: readonly Matcher[],
  proximity: Proximity,
  memory: MemoryAccount,
): Matcher {
  const bySize = parts.toSorted((a, b) => a.estimate - b.estimate);
  const scores = parts.flatMap(({ score }) => score ?? []);
  const placed =
    proximity.isInOrder || proximity.slop !== undefined ? parts.flatMap(({ positions }) => positions ?? []) : [];
  function* score(ids: Ids, add: (id: number, score: number) => void): Steps<void> {
    for (const each of scores) yield* each(ids, add);
  }
  function* near(ids: Ids): Steps<Ids> {
    const kept = new Uint32Array(ids.length);
    const { heapBytes } = memory;
    let count = 0;
    for (const id of ids) {
      const lists: ArrayLike<number>[] = [];
      // One word may have a million positions in a document.
      for (const positions of placed) {
        lists.push(ascending(positions, id));
        if (pace.spend(COST.lookup)) yield;
      }
      if (areNear(lists, proximity)) kept[count++] = id;
      memory.hold(heapBytes - memory.heapBytes);
      if (pace.spend(20 * lists[0]!.length)) yield;
    }
    return kept.subarray(0, count);
  }
  return {
    estimate: bySize[0]!.estimate,
    *select(among) {
      let ids = yield* bySize[0]!.select(among);
      for (let i = 1; i < bySize.length && ids.length > 0; i++) ids = yield* bySize[i]!.select(ids);
      return placed.length > 1 ? yield* near(ids) : ids;
    },
    score: scores.length > 0 ? score : undefined,
    positions: positionsOfAll(parts),
    parts,
  };
}

function scoreOfAny(parts: readonly Matcher[]): Matcher['score'] {
  if (!parts.some(({ score }) => score)) return undefined;
  return function* (ids, add) {
    for (const part of parts) if (part.score !== undefined) yield* part.score(yield* part.select(ids), add);
  };
}

function positionsOfAll(parts: readonly Matcher[]): Matcher['positions'] {
  const all = parts.flatMap(({ positions }) => positions ?? []);
  if (all.length === 0) return undefined;
  return (id, list) => {
    for (const positions of all) positions(id, list);
  };
}

function ascending(positions: NonNullable<Matcher['positions']>, id: number): ArrayLike<number> {
  const list: number[] = [];
  positions(id, list);
  return list.every((position, i) => i === 0 || list[i - 1]! <= position) ? list : new Uint32Array(list).sort();
}

/** Whether one position of each ascending list can be chosen so that at most `slop` other words are between them. */
function areNear(
  all: readonly ArrayLike<number>[],
  { slop = Number.POSITIVE_INFINITY, isInOrder }: Proximity,
): boolean {
  // A union may have matched by a part without words.
  const lists = all.filter(({ length }) => length > 0);
  const cursors = lists.map(() => 0);
  const at = (i: number): number => lists[i]![cursors[i]!] ?? Number.POSITIVE_INFINITY;
  while (lists.length > 1) {
    let [first, last] = [0, 0];
    for (let i = 0; i < lists.length; i++) {
      if (isInOrder && i > 0) while (at(i) <= at(i - 1)) cursors[i]!++;
      if (at(i) === Number.POSITIVE_INFINITY) return false;
      if (at(i) < at(first)) first = i;
      if (at(i) > at(last)) last = i;
    }
    if (at(last) - at(first) - (lists.length - 1) <= slop) break;
    cursors[first]!++;
  }
  return true;
}
