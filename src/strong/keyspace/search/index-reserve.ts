import { internalRequest, RECORD_INDEX_BYTES } from '../../machine/requests/internal-request.ts';
import { commandOf } from '../../machine/shards/shard-commands.ts';
import type { Shard } from '../../shard/shard.ts';

/** The recorded size of a shard's indexes may be off by this share, plus this much. */
const TOLERANCE = 1 / 32;
const TOLERANCE_BYTES = 4_096;

/**
 * Keeps writes from taking the memory of search indexes that are being rebuilt, as after a restart. Without eviction,
 * they could never be completed. Each leader records their size in its log, and a rebuild reserves that much.
 */
export class IndexReserve {
  readonly #building = new Set<Shard>();
  readonly #recording = new WeakSet<Shard>();

  get bytes(): number {
    let bytes = 0;
    for (const shard of this.#building)
      if (isBuilding(shard)) bytes += reservedBytesOf(shard);
      else this.#building.delete(shard);
    return bytes;
  }

  /** Call this when the shard has applied entries. */
  check(shard: Shard): void {
    if (isBuilding(shard)) this.#building.add(shard);
  }

  tick(shard: Shard): void {
    const { group } = shard;
    if (isBuilding(shard)) this.#building.add(shard);
    else if (group.leads && !group.isApplying && !this.#recording.has(shard)) this.#record(shard);
  }

  #record(shard: Shard): void {
    const bytes = actualBytesOf(shard);
    if (Math.abs(bytes - recordedBytesOf(shard)) <= TOLERANCE * bytes + TOLERANCE_BYTES) return;
    const request = internalRequest('write', 0, commandOf(RECORD_INDEX_BYTES, bytes));
    this.#recording.add(shard);
    shard.group.propose([request], () => this.#recording.delete(shard));
  }
}

/** The memory that the shard's rebuild has yet to take. */
export function reservedBytesOf(shard: Shard): number {
  return isBuilding(shard) ? Math.max(0, recordedBytesOf(shard) - actualBytesOf(shard)) : 0;
}

function isBuilding({ hasMember, group }: Shard): boolean {
  return hasMember && group.machine.indexes.isBuilding;
}

export function actualBytesOf({ group }: Shard): number {
  return group.machine.databases.sum(({ indexBytes }) => indexBytes);
}

export function recordedBytesOf({ group }: Shard): number {
  return group.machine.shard.indexBytes.get() ?? 0;
}
