import type { Actors } from '../cluster/clocks/actors.ts';
import type { Dot } from '../cluster/clocks/vector-clock.ts';
import { workMeter } from '../lib/time-slices.ts';
import type { KeyIndex } from './hash-table/key-index.ts';
import type { RecordReader, RecordRef } from './hash-table/packed-records.ts';
import type { AccountsReader } from './hash-table/slot-accounts.ts';
import { LAST_HASH, NO_CELL, type SlotTable } from './hash-table/slot-table.ts';
import { type Digest, EMPTY_DIGEST, toggleInto } from './merkle/contribution.ts';
import { LEAF_STEP, LeafDigests, leafBitsFor } from './merkle/merkle-leaves.ts';
import { SlotDigests } from './merkle/slot-digests.ts';
import { isSameDot } from './records/record.ts';

/** Distinguishes the contribution of an expiry's dot to the digest from that of a value's dot. */
const EXPIRY_TAG = 0x5bd1e995;
/** Distinguishes the contribution of a counter's mark. */
const COUNTER_TAG = 0x68e31da4;

/** The records that one step visits to fill finer leaves. That is all of them when a slot gets its first leaves. */
const RECORDS_PER_FILL = 1_024;

const WORDS = new Uint32Array(2);

/** The digests of a store's records, which anti-entropy compares. Each record contributes a hash of its key and version. */
export class RecordDigests {
  /** Kept current by `toggle`. All other digests are computed on demand. */
  readonly bySlot = new SlotDigests();
  readonly #actors: Actors;
  readonly #records: RecordReader;
  readonly #index: KeyIndex;
  readonly #accounts: AccountsReader;

  constructor(actors: Actors, records: RecordReader, index: KeyIndex, accounts: AccountsReader) {
    this.#actors = actors;
    this.#records = records;
    this.#index = index;
    this.#accounts = accounts;
  }

  /**
   * The digest of the slot's records whose hash is in [`fromHash`, `fromHash` + 2^`rangeBits`). `fromHash` is a
   * multiple of 2^`rangeBits`.
   */
  ofRange(slot: number, fromHash: number, rangeBits: number): Digest {
    const table = this.#index.tableOf(slot);
    if (table === undefined) return EMPTY_DIGEST;
    const toHash = fromHash + 2 ** rangeBits - 1;
    return this.bySlot.ofRange(slot, fromHash, rangeBits) ?? this.#scan(table, fromHash, toHash);
  }

  /** The digest of the slot's live records, which does not depend on the tombstones that a replica has collected. */
  ofLive(slot: number, wallMs: number): Digest {
    const table = this.visitsOfLive(slot) > 0 ? this.#index.tableOf(slot) : undefined;
    if (table === undefined) return this.bySlot.of(slot);
    return this.#scan(table, 0, LAST_HASH, ref => this.#records.isLive(ref, wallMs));
  }

  /** The number of records that `ofLive` visits. */
  visitsOfLive(slot: number): number {
    const hasOthers = this.#accounts.tombstoneSlots.has(slot) || this.#accounts.expiringSlots.has(slot);
    return hasOthers ? this.#index.countOf(slot) : 0;
  }

  ofRecord(hash: number, ref: RecordRef): Digest {
    const records = this.#records;
    return this.ofVersion(hash, records.dotOf(ref), records.expiryOf(ref)?.dot, records.markOf(ref));
  }

  /** What a record of this version contributes. */
  ofVersion(hash: number, dot: Dot, expiryDot: Dot | undefined, mark = 0): Digest {
    WORDS.fill(0);
    toggleInto(WORDS, 0, hash, dot.stamp, this.#actors.wordOf(dot.actor));
    if (expiryDot !== undefined && !isSameDot(expiryDot, dot))
      toggleInto(WORDS, 0, hash, expiryDot.stamp, this.#actors.wordOf(expiryDot.actor) ^ EXPIRY_TAG);
    if (mark !== 0) toggleInto(WORDS, 0, hash, mark, COUNTER_TAG);
    return [WORDS[0]!, WORDS[1]!];
  }

  /** Call after a record is stored, and before it is replaced or removed. */
  toggle(slot: number, hash: number, ref: RecordRef): void {
    const records = this.#records;
    this.bySlot.toggle(slot, hash, records.stampOf(ref), this.#actors.wordOf(records.actorOf(ref)));
    if (records.hasExpiryDot(ref)) this.bySlot.toggle(slot, hash, records.expiryStamp(ref), this.#expiryWord(ref));
    const mark = records.markOf(ref);
    if (mark !== 0) this.bySlot.toggle(slot, hash, mark, COUNTER_TAG);
  }

  /** Adjusts the number of the slot's Merkle leaves after a record was added or removed. */
  resizeLeaves(slot: number): void {
    const records = this.#index.countOf(slot);
    if (records % LEAF_STEP !== 0) return;
    let leaves = this.bySlot.leavesOf(slot);
    const held = leaves?.bits ?? 0;
    const bits = leafBitsFor(records, held);
    if (bits < held) leaves = bits === 0 ? undefined : leaves!.folded(bits);
    else if (bits > held) leaves = new LeafDigests(bits, leaves);
    this.bySlot.setLeaves(slot, leaves);
    if (leaves === undefined || (leaves.isFilled && bits <= held)) return;
    const table = this.#index.tableOf(slot)!;
    leaves.fill(Math.ceil((2 ** bits * RECORDS_PER_FILL) / records), (fromHash, rangeBits) =>
      this.#scan(table, fromHash, fromHash + 2 ** rangeBits - 1),
    );
  }

  /** Computes a digest from the records. */
  #scan(table: SlotTable, fromHash: number, toHash: number, counts?: (ref: RecordRef) => boolean): Digest {
    const records = this.#records;
    WORDS.fill(0);
    for (let cell = table.seek(fromHash, toHash); cell !== NO_CELL; cell = table.following(cell, toHash)) {
      const [hash, ref] = [table.hashAt(cell), table.refAt(cell)];
      if (hash > toHash) break;
      workMeter.units++;
      if (counts?.(ref) === false) continue;
      toggleInto(WORDS, 0, hash, records.stampOf(ref), this.#actors.wordOf(records.actorOf(ref)));
      if (records.hasExpiryDot(ref)) toggleInto(WORDS, 0, hash, records.expiryStamp(ref), this.#expiryWord(ref));
      const mark = records.markOf(ref);
      if (mark !== 0) toggleInto(WORDS, 0, hash, mark, COUNTER_TAG);
    }
    return [WORDS[0]!, WORDS[1]!];
  }

  /**
   * The hash of the expiry's actor for the digest. An expiry written with its value shares the value's dot and adds
   * nothing to the digest on any replica: one dot is one write (invariant 1).
   */
  #expiryWord(ref: RecordRef): number {
    return this.#actors.wordOf(this.#records.expiryActor(ref)) ^ EXPIRY_TAG;
  }
}
