import type { Peer } from '../../cluster/peers/peer.ts';
import { Polls } from '../../cluster/peers/polls.ts';
import { clientKeyOf, fieldKeyOf, nameIn } from '../../lib/field-key.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { type FieldVersion, isSameDigest } from '../../records/crdt/field-buckets.ts';
import { idOfName } from '../../records/crdt/field-names.ts';
import { MAX_ELEMENTS_OF_COMMAND } from '../../records/crdt/limits.ts';
import type { Digest } from '../../storage/merkle/contribution.ts';
import { NO_RECORD, type RecordStore } from '../../storage/record-store.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import { isOfThisEpoch, type ReplicationContext } from '../keyspace/replication-context.ts';
import { CompareRanges, DifferingRanges, RANGE_PARTS } from '../wire/field-messages.ts';

/** The bits of all hashes, and of the ranges whose parts are listed. */
const [ALL_BITS, LISTED_BITS] = [32, 24];
const PART_BITS = Math.log2(RANGE_PARTS);
const RANGES_PER_MESSAGE = 16;
/** A response ends after the range in which it has visited this many records. */
const RECORDS_PER_MESSAGE = 4_000;

/** If this many parts of all hashes differ, so do about 700 fields or more. */
const FAR_PARTS = RANGE_PARTS - RANGE_PARTS / 16;

export const TOO_DIFFERENT =
  'the replicas differ in too many fields of this collection, until anti-entropy has repaired them';

/**
 * Like `FieldComparisons`, for a collection that is too large to hash into buckets. It descends two levels of the Merkle
 * tree that the key's slot has anyway, and the replica lists its records of the key, tombstones too, in the leaves that
 * differ. Fields of which the replica has no record are left to anti-entropy.
 */
export class RangeComparisons {
  readonly #context: ReplicationContext;
  readonly polls: Polls<DifferingRanges>;

  constructor(context: ReplicationContext) {
    this.#context = context;
    this.polls = new Polls(context);
  }

  /**
   * @param done gets the field keys to read, or an error text for the client.
   * @param hasSpare whether another replica can be read instead. Hundreds of differences are then `TOO_DIFFERENT`.
   */
  find(
    keyspace: Keyspace,
    key: Buffer,
    peers: readonly Peer[],
    done: (found: readonly Buffer[] | string) => void,
    hasSpare: boolean,
  ): void {
    const { store, db, collections } = keyspace;
    const { codec, send, limits } = this.#context;
    const fieldKeys = new Map<string, Buffer>();
    let listed = 0;
    const compare = (index: number, bits: number, hashes: readonly number[]): void => {
      const peer = peers[index];
      if (peer === undefined) return done([...fieldKeys.values()]);
      if (hashes.length === 0) return compare(index + 1, ALL_BITS, [0]);
      if (listed > MAX_ELEMENTS_OF_COMMAND || (hasSpare && hashes.length >= FAR_PARTS)) return done(TOO_DIFFERENT);
      const ranges = hashes
        .slice(0, RANGES_PER_MESSAGE)
        .map(fromHash => ({ fromHash, digests: partsOf(store, slotOf(key), fromHash, bits) }));
      let left = hashes;
      this.polls.begin({
        members: [peer],
        timeoutMs: limits.requestTimeoutMs / 2,
        needsAllLinks: true,
        send: (_, id) =>
          send(peer, codec.encode(CompareRanges, { id, epoch: this.#context.epoch, db, key, bits, ranges })),
        onResponse: ({ compared, differing, fields }) => {
          left = [...hashes.slice(Math.max(1, compared)), ...differing];
          listed += fields.length;
          for (const { name, digest } of fields) {
            const fieldKey = fieldKeyOf(key, name);
            const ref = collections.records.find(fieldKey);
            const own = ref === NO_RECORD ? undefined : store.digests.ofRecord(store.hashOf(fieldKey), ref);
            if (!isSameDigest(own, digest)) fieldKeys.set(idOfName(name), fieldKey);
          }
        },
        done: failure => (failure === undefined ? compare(index, LISTED_BITS, left) : done(failure)),
      });
    };
    compare(0, ALL_BITS, [0]);
  }

  onCompare(from: Peer, { id, epoch, db, key, bits, ranges }: CompareRanges): void {
    const [keyspace, slot] = [this.#context.keyspaces.get(db), slotOf(key)];
    if (!isOfThisEpoch(this.#context, from, epoch) || !keyspace?.placement.ownsSlot(slot)) return;
    const { store } = keyspace;
    const size = 2 ** (bits - PART_BITS);
    const [differing, fields]: [number[], FieldVersion[]] = [[], []];
    let [compared, visited] = [0, 0];
    const list = (ref: number, hash: number): void => {
      visited++;
      const recordKey = store.records.keyView(ref);
      if (store.records.isField(ref) && clientKeyOf(recordKey).equals(key))
        fields.push({ name: Buffer.from(nameIn(recordKey)), digest: store.digests.ofRecord(hash, ref) });
    };
    for (const { fromHash, digests } of ranges) {
      for (const [i, digest] of partsOf(store, slot, fromHash, bits).entries()) {
        const first = fromHash + i * size;
        if (isSameDigest(digest, digests[i])) continue;
        if (bits === ALL_BITS) differing.push(first);
        else store.scan(slot, first, Number.POSITIVE_INFINITY, list, first + size - 1);
      }
      compared++;
      if (visited >= RECORDS_PER_MESSAGE) break;
    }
    this.#context.send(from, this.#context.codec.encode(DifferingRanges, { id, compared, differing, fields }));
  }
}

function partsOf(store: RecordStore, slot: number, fromHash: number, bits: number): readonly Digest[] {
  const partBits = bits - PART_BITS;
  return Array.from({ length: RANGE_PARTS }, (_, i) =>
    store.digests.ofRange(slot, fromHash + i * 2 ** partBits, partBits),
  );
}
