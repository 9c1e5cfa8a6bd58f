import type { Peer } from '../../cluster/peers/peer.ts';
import { Polls } from '../../cluster/peers/polls.ts';
import type { Call } from '../../commands/core/key-operation.ts';
import { fieldKeyOf } from '../../lib/field-key.ts';
import { keyName } from '../../protocol/redis/key-limits.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { collectionTime } from '../../records/crdt/crdt-collections.ts';
import { bucketCountFor } from '../../records/crdt/field-buckets.ts';
import { EXPIRY_NAME, idOfName } from '../../records/crdt/field-names.ts';
import { MAX_FIELDS } from '../../records/crdt/limits.ts';
import { namesIn } from '../../records/crdt/named-fields.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import { isOfThisEpoch, type ReplicationContext } from '../keyspace/replication-context.ts';
import { CompareFields, DifferingFields } from '../wire/field-messages.ts';
import type { FieldsSummary } from '../wire/replica-messages.ts';
import { RangeComparisons } from './range-comparisons.ts';

/** The fields that an operation depends on: those that a call reads, all, or only the key's expiry. */
export type FieldsToRead = Call | 'all' | undefined;

/** A replica whose fields of a key differ from this node's. */
export interface OtherFields {
  readonly peer: Peer;
  readonly summary: FieldsSummary | undefined;
}

/** Receives the field keys to read, or an error text for the client. */
type FieldsReceiver = (fieldKeys: readonly Buffer[] | string) => void;

/**
 * Finds the fields of a collection in which other replicas differ from this node, after their read responses have shown
 * a digest mismatch.
 *
 * This node sends the digest of each bucket of fields, and the replica responds with its fields in the buckets that
 * differ. So one differing field costs a few kilobytes, up to `MAX_FIELDS`. `RangeComparisons` takes larger collections.
 */
export class FieldComparisons {
  readonly ranges: RangeComparisons;
  readonly #context: ReplicationContext;
  readonly #polls: Polls<DifferingFields>;

  constructor(context: ReplicationContext) {
    this.#context = context;
    this.ranges = new RangeComparisons(context);
    this.#polls = new Polls(context);
  }

  get size(): number {
    return this.#polls.size + this.ranges.polls.size;
  }

  /** `done` is called once, possibly synchronously. @param hasSpare as for `RangeComparisons.find`. */
  find(
    keyspace: Keyspace,
    bytes: Uint8Array,
    wanted: FieldsToRead,
    others: readonly OtherFields[],
    hasSpare: boolean,
    done: FieldsReceiver,
  ): void {
    const { clock, stamps, epoch, codec, limits, send } = this.#context;
    const { key, stats, visible } = keyspace.collections.stateOf(bytes, collectionTime(clock.wallMs(), stamps));
    const { type } = visible;
    // Whether the key exists depends on all fields, unless all replicas report that it does.
    const isAgreed = !stats?.hasOtherRegisters && others.every(({ summary }) => summary?.type === type);
    if (type !== undefined && wanted !== 'all' && isAgreed) {
      const names = wanted === undefined ? [] : namesIn(wanted, type);
      if (names !== undefined) return done([EXPIRY_NAME, ...names].map(name => fieldKeyOf(key, name)));
    }
    const members = others.map(({ peer }) => peer);
    const isLarge = (stats?.fields ?? 0) > MAX_FIELDS && this.#context.clusterVersion() >= SINCE.largeCollections;
    if (isLarge || others.some(({ summary }) => summary?.writes))
      return this.ranges.find(keyspace, key, members, done, hasSpare);
    const own = keyspace.collections.records.bucketsOf(key, bucketCountFor(stats?.fields ?? 0));
    const { digests } = own;
    const fieldKeys = new Map<string, Buffer>();
    this.#polls.begin({
      members,
      // Leaves the read enough time to try other replicas.
      timeoutMs: limits.requestTimeoutMs / 2,
      needsAllLinks: true,
      send: (peer, id) => send(peer, codec.encode(CompareFields, { id, epoch, db: keyspace.db, key, digests })),
      onResponse: answer => {
        for (const name of own.unmatchedIn(answer)) fieldKeys.set(idOfName(name), fieldKeyOf(key, name));
      },
      done: failure => done(failure ?? [...fieldKeys.values()]),
    });
  }

  onCompare(from: Peer, { id, epoch, db, key, digests }: CompareFields): void {
    const keyspace = this.#context.keyspaces.get(db);
    if (!isOfThisEpoch(this.#context, from, epoch) || !keyspace?.placement.ownsSlot(slotOf(key))) return;
    const differing = keyspace.collections.records.bucketsOf(Buffer.from(key), digests.length).differingFrom(digests);
    this.#context.send(from, this.#context.codec.encode(DifferingFields, { id, ...differing }));
  }

  onDiffering(from: Peer, answer: DifferingFields): void {
    this.#polls.receive(from, answer.id, answer);
  }

  tick(): void {
    this.#polls.tick();
    this.ranges.polls.tick();
  }
}

/** The summary of a key's fields that a replica includes in a read response; undefined if it has none. */
export function summaryOf(
  context: ReplicationContext,
  { collections }: Keyspace,
  slot: number,
  key: Uint8Array,
): FieldsSummary | undefined {
  if (!collections.has(slot, key)) return undefined;
  const { stats, visible } = collections.stateOf(key, collectionTime(context.clock.wallMs(), context.stamps));
  if (!stats!.hasLiveRecords) return undefined;
  const isLarge = stats!.fields > MAX_FIELDS && context.clusterVersion() >= SINCE.largeCollections;
  const writes = isLarge ? collections.records.latestWrites.get(keyName(key)) : undefined;
  // The coordinator cannot guess the names of other registers. Without a type it compares all records.
  return { digest: stats!.digest, type: stats!.hasOtherRegisters ? undefined : visible.type, writes };
}
