import type { ActorIndex } from '../../cluster/clocks/actors.ts';
import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import type { StoredRecord } from '../../storage/records/record.ts';
import { type KnownVersion, newestStampOf, stampOf } from '../../storage/records/versions.ts';

/** A prime, because the low bits of a timestamp are mostly zero. */
const SIZE = 4_093;

/**
 * This node's latest quorum writes by timestamp, so that a read need not repair them. It holds only numbers, and
 * forgets a write when another takes its entry, which costs at most a read repair.
 */
export class RecentWrites {
  readonly #self: ActorIndex;
  readonly #ids = new Float64Array(SIZE);
  /** Of the versions that have been acknowledged. */
  readonly #stamps = new Float64Array(SIZE);
  readonly #marks = new Float64Array(SIZE);

  constructor(self: ActorIndex) {
    this.#self = self;
  }

  started(record: StoredRecord, id: number): void {
    this.#ids[indexOf(stampOf(record))] = id;
  }

  /** The id of a write that may be of this version. */
  idOf(version: KnownVersion): number {
    return this.#ids[indexOf(newestStampOf(version))]!;
  }

  /** The record's newest timestamp must be this node's. */
  acknowledged(record: StoredRecord): void {
    const stamp = stampOf(record);
    this.#stamps[indexOf(stamp)] = stamp;
    this.#marks[indexOf(stamp)] = record.counter?.mark ?? 0;
  }

  isAcknowledged(version: KnownVersion): boolean {
    const { dot, expiryDot = dot, mark = 0 } = version;
    const stamp = newestStampOf(version);
    if (dot.actor !== this.#self || expiryDot.actor !== this.#self) return false;
    return this.#stamps[indexOf(stamp)] === stamp && this.#marks[indexOf(stamp)] === mark;
  }
}

/** Only the low 32 bits count, because the remainder of a larger number is a slow floating-point operation. */
function indexOf(stamp: Stamp): number {
  return (stamp >>> 0) % SIZE;
}
