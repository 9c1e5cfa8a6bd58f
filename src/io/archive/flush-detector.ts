import { Actors } from '../../cluster/clocks/actors.ts';
import { NO_STAMP, type Stamp, wallMsOf } from '../../cluster/clocks/hybrid-clock.ts';
import { readFlush } from '../../dynamo/persistence/flush-table.ts';
import { RecordCodec } from '../../engine-host/wire/record-codec.ts';
import { DiskTable } from '../../lib/ports/disk-tables.ts';
import { readStoredSummary } from '../../mirror/mirror-storage.ts';
import { datasetPrefix } from '../../strong/member/persistence/dataset-ids.ts';
import { decodeState } from '../../strong/member/persistence/replica-disk.ts';
import { INTERNAL_INDEX } from '../../types/dataset/databases.ts';
import type { BlockReader } from '../disk/batch-block.ts';
import type { Flush } from './archive-file.ts';
import { tableAt } from './entry-kinds.ts';

/** A node that restarts or rebuilds stores old flushes again. */
const MAX_AGE_MS = 60_000;

/** Recognizes `FLUSHDB` and `FLUSHALL` by their effects in the WAL, so also those of scripts. */
export class FlushDetector {
  readonly #codec = new RecordCodec(new Actors());
  /** The ends of the ranges that were deleted since the last state of a strong replica, in hex. */
  readonly #rangeEnds = new Set<string>();
  /** The last flush of each database that is not strong. */
  readonly #stamps = new Map<number, Stamp>();
  /** The databases that were flushed since `take`. */
  readonly #flushed = new Set<number>();

  observe(entry: BlockReader): void {
    const at = tableAt(entry);
    if (entry.operation === 'deleteRange') this.#rangeEnds.add(entry.value.toString('hex', at - entry.keyAt));
    if (entry.operation !== 'put' || entry.valueAt - at !== 2) return;
    const db = entry.bytes[at + 1]!;
    switch (entry.bytes[at]) {
      case DiskTable.strongState:
        return this.#observeState(db, entry.value);
      case DiskTable.flush:
        return this.#observeStamp(db, readFlush(this.#codec, entry.key, entry.value).flush.stamp);
      case DiskTable.mirrorSummary:
        return this.#observeStamp(db, readStoredSummary(this.#codec, entry.value).summary.flushedUpTo);
    }
  }

  /** Call this at each timestamp. @returns the flushes since the previous one. */
  take(timestampMs: number): readonly Flush[] {
    const isOld = (db: number): boolean =>
      this.#stamps.has(db) && wallMsOf(this.#stamps.get(db)!) < timestampMs - MAX_AGE_MS;
    const flushes = [...this.#flushed].filter(db => !isOld(db)).map(db => ({ db, atMs: timestampMs - 1 }));
    this.#flushed.clear();
    this.#rangeEnds.clear();
    return flushes;
  }

  /** The state directly follows the changes of its replica. Only `RecordTable.cleared` deletes up to slot 0xffff. */
  #observeState(firstDb: number, state: Buffer): void {
    if (this.#rangeEnds.size === 0) return;
    const { side, placements } = decodeState(state);
    for (const [position, { dbIndex }] of placements.entries()) {
      const end = Buffer.of(...datasetPrefix('records', side, firstDb, position), 0xff, 0xff);
      if (dbIndex !== INTERNAL_INDEX && this.#rangeEnds.has(end.toString('hex'))) this.#flushed.add(firstDb + dbIndex);
    }
    this.#rangeEnds.clear();
  }

  #observeStamp(db: number, stamp: Stamp): void {
    if (stamp <= (this.#stamps.get(db) ?? NO_STAMP)) return;
    this.#stamps.set(db, stamp);
    this.#flushed.add(db);
  }
}
