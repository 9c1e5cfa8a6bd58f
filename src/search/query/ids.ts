import type { Steps } from '../../lib/steps.ts';
import { COST, type Pace } from '../../lib/time-slices.ts';

/** Distinct ids of documents, in ascending order. */
export type Ids = Uint32Array;

/** Up to this many ids are sorted. More go through a bitmap, whose size depends on the whole index. */
const MAX_LISTED = 4_096;

/** @returns −1 if the id is missing. */
export function positionIn(ids: Ids, id: number): number {
  let low = 0;
  let high = ids.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (ids[middle]! < id) low = middle + 1;
    else high = middle;
  }
  return ids[low] === id ? low : -1;
}

export function* filterIds(ids: Ids, pace: Pace, nsEach: number, keeps: (id: number) => boolean): Steps<Ids> {
  const kept = new Uint32Array(ids.length);
  let count = 0;
  let at = 0;
  // `keeps` may add to the pace, so the length of a step is not known beforehand.
  const runStep = (): void => {
    do if (keeps(ids[at++]!)) kept[count++] = ids[at - 1]!;
    while (at < ids.length && !pace.spend(nsEach));
  };
  while (at < ids.length) {
    runStep();
    if (at < ids.length) yield;
  }
  return kept.subarray(0, count);
}

/** Copies the runs between the excluded ids, so that a long list of negations stays cheap. */
export function* withoutIds(ids: Ids, excluded: Ids, pace: Pace): Steps<Ids> {
  if (excluded.length === 0) return ids;
  const kept = ids.slice();
  let [count, runStart] = [0, 0];
  const endRun = (end: number): void => {
    if (end > runStart) kept.copyWithin(count, runStart, end);
    count += end - runStart;
    runStart = end + 1;
  };
  pace.add(2 * ids.length);
  yield* pace.inBlocks(0, excluded.length, 60, (from, to) => {
    for (let i = from; i < to; i++) {
      const at = positionIn(ids, excluded[i]!);
      if (at >= 0) endRun(at);
    }
  });
  endRun(ids.length);
  return kept.subarray(0, count);
}

/** Collects ids in any order, and any number of times each. */
export class IdCollector {
  readonly #idLimit: number;
  readonly #listed: number[] = [];
  #isAscending = true;
  #bitmap: Int32Array | undefined;
  #added = 0;

  constructor(idLimit: number) {
    this.#idLimit = idLimit;
  }

  add(id: number): void {
    const listed = this.#listed;
    this.#added++;
    if (this.#bitmap !== undefined) this.#bitmap[id >>> 5]! |= 1 << id;
    else {
      this.#isAscending &&= listed.length === 0 || listed[listed.length - 1]! < id;
      if (listed.push(id) < MAX_LISTED) return;
      this.#bitmap = new Int32Array(Math.ceil(this.#idLimit / 32));
      for (const each of listed) this.add(each);
    }
  }

  *finish(pace: Pace): Steps<Ids> {
    const bitmap = this.#bitmap;
    if (bitmap === undefined) {
      const ids = new Uint32Array(this.#listed);
      if (pace.spend(COST.lookup + 50 * ids.length)) yield;
      return this.#isAscending ? ids : ids.sort().filter((id, i) => i === 0 || id !== ids[i - 1]);
    }
    const ids = new Uint32Array(Math.min(this.#added, this.#idLimit));
    let count = 0;
    yield* pace.inBlocks(0, bitmap.length, 20, (from, to) => {
      for (let word = from; word < to; word++)
        for (let bits = bitmap[word]!; bits !== 0; bits &= bits - 1)
          ids[count++] = 32 * word + 31 - Math.clz32(bits & -bits);
    });
    return ids.subarray(0, count);
  }
}
