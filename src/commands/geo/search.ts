import type { SortedSet } from '../../types/collections/interfaces.ts';
import type { CommandMemory } from '../../types/dataset/command-memory.ts';
import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';
import { type Area, cellsOf, distanceWithin } from '../../types/geo/area.ts';
import { decodePoint, scoreOf, scoresIn } from '../../types/geo/geohash.ts';
import type { DatasetContext } from '../core/context.ts';
import { sortInSlices } from '../core/incremental-sort.ts';
import { eachInSlices } from '../core/time-slicing.ts';
import { ValueCopies } from '../core/value-copies.ts';
import { ScoredMembers } from '../sorted-sets/scored-members.ts';
import { distanceText, writePoint } from './geo-command.ts';
import { parseSearch, type SearchKind, type SearchOptions } from './search-options.ts';

/** The members inside the area, in the order in which they were found. */
class FoundMembers {
  readonly members: ValueCopies;
  readonly scores: Float64Array;
  /** From the centre, in metres. */
  readonly distances: Float64Array;
  readonly #max: number;

  constructor(memory: CommandMemory, max: number) {
    memory.hold(2 * Float64Array.BYTES_PER_ELEMENT * max);
    this.members = new ValueCopies(memory, max, Number.POSITIVE_INFINITY);
    this.scores = new Float64Array(max);
    this.distances = new Float64Array(max);
    this.#max = max;
  }

  get size(): number {
    return this.members.size;
  }

  get isFull(): boolean {
    return this.size === this.#max;
  }

  add(member: Buffer, score: number, distance: number): void {
    this.scores[this.size] = score;
    this.distances[this.size] = distance;
    this.members.add(member);
  }
}

/** Finds the members in an area, and replies with them or stores them. */
export function searchArea(context: DatasetContext, kind: SearchKind): void {
  const { args, keys } = context;
  const members = keys.open(args[kind.area === 'options' && kind.mayStore ? 2 : 1]!, 'zset');
  const options = parseSearch(args, kind, members, keys.logVersion);
  const { count, isAny, order = count > 0 && !isAny ? 'asc' : undefined } = options;
  find(keys, members, options, found => {
    const shown = count === 0 ? found.size : Math.min(count, found.size);
    const finish = (indexOfRank: (rank: number) => number): void => {
      if (options.destination === undefined) replyMembers(context, found, shown, options, indexOfRank);
      else storeMembers(context, found, shown, options, indexOfRank);
    };
    if (order === undefined) return finish(rank => rank);
    const { distances } = found;
    const sign = order === 'asc' ? 1 : -1;
    const compare = (a: number, b: number): number => sign * (distances[a]! - distances[b]!);
    sortInSlices(keys, found.size, compare, sorted => finish(rank => sorted[rank]!));
  });
}

function find(
  keys: DatasetKeys,
  members: SortedSet,
  { centre, shape, isAny, count }: SearchOptions,
  done: (found: FoundMembers) => void,
): void {
  if (members.size === 0) return done(new FoundMembers(keys.memory, 0));
  const area: Area = { centre: centre!, shape: shape! };
  const spans = cellsOf(area).map(cell => {
    const first = scoreOf(cell);
    const from = members.countBelow(first, false);
    return { from, size: members.countBelow(first + scoresIn(cell.steps), false) - from };
  });
  const candidates = spans.reduce((sum, { size }) => sum + size, 0);
  const found = new FoundMembers(keys.memory, isAny ? Math.min(count, candidates) : candidates);
  const add = (member: Buffer, score: number): void => {
    if (found.isFull) return;
    const distance = distanceWithin(area, decodePoint(score));
    if (distance !== undefined) found.add(member, score, distance);
  };
  const searchSpan = (index: number): void => {
    const span = spans[index];
    if (span === undefined || found.isFull) return done(found);
    const slice = (from: number, to: number): boolean => {
      members.visit(span.from + from, to - from, add);
      return found.isFull;
    };
    keys.searchInSlices(span.size, slice, () => searchSpan(index + 1));
  };
  searchSpan(0);
}

function replyMembers(
  { keys, reply }: DatasetContext,
  { members, scores, distances }: FoundMembers,
  shown: number,
  { withDistance, withScore, withCoordinates, unit }: SearchOptions,
  indexOfRank: (rank: number) => number,
): void {
  const details = [withDistance, withScore, withCoordinates].filter(isWanted => isWanted).length;
  reply.array(shown);
  eachInSlices(keys, shown, rank => {
    const at = indexOfRank(rank);
    if (details > 0) reply.array(1 + details);
    reply.bulk(members.at(at)!);
    if (withDistance) reply.bulkString(distanceText(distances[at]! / unit));
    if (withScore) reply.integer(BigInt(Math.trunc(scores[at]!)));
    if (withCoordinates) writePoint(reply, decodePoint(scores[at]!));
  });
}

function storeMembers(
  context: DatasetContext,
  { members, scores, distances }: FoundMembers,
  shown: number,
  { destination, storesDistance, unit }: SearchOptions,
  indexOfRank: (rank: number) => number,
): void {
  const stored = new ScoredMembers(context.keys.memory, shown);
  const add = (rank: number): void => {
    const at = indexOfRank(rank);
    stored.add(members.at(at)!, storesDistance ? distances[at]! / unit : scores[at]!);
  };
  eachInSlices(context.keys, shown, add, () => stored.store(context, destination!));
}
