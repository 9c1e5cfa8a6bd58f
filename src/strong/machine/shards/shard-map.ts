import { z } from 'zod';
import { assert } from '../../../lib/assert.ts';
import { MalformedMessageError } from '../../../lib/byte-reader.ts';
import { list, name, natural, type Parsed, parserOf, uint32 } from '../../../lib/message-schemas.ts';
import { MAX_SHARDS } from '../../../protocol/redis/databases.ts';
import { SLOT_COUNT, type SlotRange } from '../../../protocol/redis/slots.ts';
import { MAX_MEMBERS } from '../../../raft/configuration.ts';
import { pack, unpack } from '../../../raft/host/packed.ts';
import type { Generation } from '../generation.ts';

/** Ids are never reused, so no message or file of a retired shard can reach a later one. */
export type ShardId = number;

/** The shard that every keyspace starts with. It is never retired, and its log commits each version of the map. */
export const ROOT_SHARD: ShardId = 0;

const slot = natural.lt(SLOT_COUNT);
const slotRange = z.object({ first: slot, last: slot });

export type { SlotRange };

export const ALL_SLOTS: SlotRange = { first: 0, last: SLOT_COUNT - 1 };

const shardEntry = z.object({
  id: uint32,
  /** The nodes that should vote, the preferred leader first. Empty if any will do. */
  voters: list(name, MAX_MEMBERS),
});
export type ShardEntry = Parsed<typeof shardEntry>;

const run = slotRange.extend({ shard: uint32 });
export type SlotRun = Parsed<typeof run>;

const transfer = slotRange.extend({ from: uint32, to: uint32 });
export type Transfer = Parsed<typeof transfer>;

const shardMap = z
  .object({
    version: natural,
    /** The number of shards that the keyspace has, or is being resharded to. */
    wanted: natural.min(1).max(MAX_SHARDS),
    nextId: uint32,
    /** Oldest first. Those after the first `wanted` are being emptied. */
    shards: list(shardEntry, MAX_SHARDS),
    /** The owner of each slot, ascending and without gaps. */
    runs: list(run, SLOT_COUNT),
    /** Slots that are being copied. They still belong to `from`, but are frozen: no shard serves them. */
    transfer: transfer.nullable(),
  })
  .refine(
    ({ runs, shards }) =>
      shards[0]?.id === ROOT_SHARD &&
      runs.at(-1)?.last === ALL_SLOTS.last &&
      runs.every(
        (each, i) => each.first === (runs[i - 1]?.last ?? -1) + 1 && shards.some(({ id }) => id === each.shard),
      ),
  );

/** The shards of a strong keyspace and their slots. `resharder.ts` describes how it changes. */
export type ShardMap = Parsed<typeof shardMap>;

/** The map of a keyspace that has never been resharded. It is neither stored nor sent. */
export const FIRST_MAP: ShardMap = {
  version: 0,
  wanted: 1,
  nextId: ROOT_SHARD + 1,
  shards: [{ id: ROOT_SHARD, voters: [] }],
  runs: [{ ...ALL_SLOTS, shard: ROOT_SHARD }],
  transfer: null,
};

/**
 * A root shard that is bootstrapped again may lack the last maps. Each of its generations therefore has its own range of
 * versions and shard ids, and its maps replace all of an earlier one, as its data does.
 */
const VERSIONS_PER_GENERATION = 2 ** 32;
const IDS_PER_GENERATION = 100_000;

/** @param generation the root shard's. */
export function predates({ version }: ShardMap, generation: Generation): boolean {
  return version < (generation.number - 1) * VERSIONS_PER_GENERATION;
}

/** Whether both maps come from the same generation of the root shard, so that the later one follows from the earlier. */
export function areOfOneGeneration(a: ShardMap, b: ShardMap): boolean {
  return Math.floor(a.version / VERSIONS_PER_GENERATION) === Math.floor(b.version / VERSIONS_PER_GENERATION);
}

export function nextVersion({ version }: ShardMap, generation: Generation): number {
  return Math.max(version, (generation.number - 1) * VERSIONS_PER_GENERATION + (version % VERSIONS_PER_GENERATION)) + 1;
}

export function nextShardId({ nextId }: ShardMap, generation: Generation): ShardId {
  return Math.max(nextId, (generation.number - 1) * IDS_PER_GENERATION);
}

/**
 * Shards delete keys because of a map, so each step is checked before it is committed. Only the slots of a transfer change
 * their owner, and only to its target. So a shard is retired only when it has no slot.
 */
export function assertSuccessor(map: ShardMap, next: ShardMap): void {
  assert(next.version > map.version && parseMap(next) !== undefined, 'Cannot commit a shard map: it is malformed');
  const isCompleted =
    map.transfer !== null && next.transfer === null && haveSameRuns(next.runs, runsAfter(map, map.transfer));
  assert(
    isCompleted || haveSameRuns(next.runs, map.runs),
    'Cannot commit a shard map: it reassigns slots that were not copied',
  );
  if (next.transfer === null) return;
  const { from, to, first, last } = next.transfer;
  const source = runAt(next, first);
  assert(
    source.shard === from && last <= source.last && from !== to && next.shards.some(({ id }) => id === to),
    `Cannot move slots ${first}-${last} from shard ${from} to shard ${to}`,
  );
}

function haveSameRuns(a: readonly SlotRun[], b: readonly SlotRun[]): boolean {
  return a.length === b.length && a.every(({ last, shard }, i) => last === b[i]!.last && shard === b[i]!.shard);
}

const parseMap = parserOf(shardMap);

export function encodeMap(map: ShardMap): Buffer {
  return Buffer.from(pack(map));
}

/** @throws MalformedMessageError */
export function decodeMap(bytes: Uint8Array): ShardMap {
  const map = parseMap(unpack(bytes));
  if (map === undefined) throw new MalformedMessageError('Cannot read a shard map');
  return map;
}

/** Whether Redis Cluster's rules apply to commands. */
export function isSharded({ shards }: ShardMap): boolean {
  return shards.length > 1;
}

export function includesSlot({ first, last }: SlotRange, slot: number): boolean {
  return slot >= first && slot <= last;
}

export function runsOf({ runs }: ShardMap, id: ShardId): readonly SlotRun[] {
  return runs.filter(({ shard }) => shard === id);
}

function runAt({ runs }: ShardMap, slot: number): SlotRun {
  let [low, high] = [0, runs.length - 1];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (runs[middle]!.last < slot) low = middle + 1;
    else high = middle;
  }
  return runs[low]!;
}

/** The shard that has all keys of the slot, even while that is frozen. */
export function ownerOf(map: ShardMap, slot: number): ShardId {
  return runAt(map, slot).shard;
}

/** The shard that runs commands on the slot; undefined while that is frozen. */
export function serverOf(map: ShardMap, slot: number): ShardId | undefined {
  return map.transfer !== null && includesSlot(map.transfer, slot) ? undefined : ownerOf(map, slot);
}

/** Splits a range wherever `serverOf` changes. */
export function* splitByServer(map: ShardMap, range: SlotRange): Generator<SlotRange, undefined> {
  const frozenEnds = map.transfer === null ? [] : [map.transfer.first - 1, map.transfer.last];
  for (let { first } = range; first <= range.last;) {
    const last = Math.min(range.last, runAt(map, first).last, ...frozenEnds.filter(end => end >= first));
    yield { first, last };
    first = last + 1;
  }
}

/** The runs after a transfer. */
export function runsAfter({ runs }: ShardMap, { first, last, to }: Transfer): readonly SlotRun[] {
  const before = runs
    .filter(each => each.first < first)
    .map(each => ({ ...each, last: Math.min(each.last, first - 1) }));
  const after = runs.filter(each => each.last > last).map(each => ({ ...each, first: Math.max(each.first, last + 1) }));
  const joined: SlotRun[] = [];
  for (const each of [...before, { first, last, shard: to }, ...after])
    joined.push(joined.at(-1)?.shard === each.shard ? { ...joined.pop()!, last: each.last } : each);
  return joined;
}
