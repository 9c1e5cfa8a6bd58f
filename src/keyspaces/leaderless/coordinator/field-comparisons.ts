import type { Digest } from '../../../digest/contribution.ts';
import { fieldKeyOf } from '../../../lib/field-key.ts';
import { keyName } from '../../../lib/key-name.ts';
import { slotOf } from '../../../lib/slots.ts';
import type { Peer } from '../../../placement/peer.ts';
import { Polls } from '../../../placement/polls.ts';
import type { Call } from '../../../store/operation.ts';
import { CompareFields, DifferingFields } from '../../../wire/field-messages.ts';
import type { FieldsSummary } from '../../../wire/replica-messages.ts';
import { EXPIRY_NAME } from '../../fields/field-names.ts';
import { collectionTime } from '../../fields/merging-collections.ts';
import { namesIn } from '../../fields/named-fields.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import { firstOperationId, isOfThisEpoch, type ReplicationContext } from '../keyspace/replication-context.ts';

/** Which fields an operation depends on: those that a call looks at, all, or none but the key's expiry. */
export type FieldsWanted = Call | 'all' | undefined;

/** A replica whose fields of a key differ from this node's. */
export interface OtherFields {
  readonly peer: Peer;
  readonly summary: FieldsSummary | undefined;
}

/** Gets the field keys to read, or for clients why these are unknown. */
type Found = (fieldKeys: readonly Buffer[] | string) => void;

interface Version {
  readonly name: Uint8Array;
  readonly digest: Digest;
}

type Buckets = readonly (readonly Version[])[];

/** A collection up to this size has one bucket. */
const FEW_FIELDS = 32;

/**
 * Finds the fields of a collection in which other replicas differ from this node. Their answers to the read of the key have
 * told that there are some.
 *
 * The n fields are divided into √n buckets. This node sends the digest of each, and the replica answers with its fields in
 * those that differ. So for one field that differs some 2√n digests and names travel.
 */
export class FieldComparisons {
  readonly #context: ReplicationContext;
  readonly #polls: Polls<DifferingFields>;

  constructor(context: ReplicationContext) {
    this.#context = context;
    this.#polls = new Polls({ clock: context.clock, firstId: firstOperationId(context) });
  }

  get size(): number {
    return this.#polls.size;
  }

  /** `done` is called once, perhaps before this call returns. */
  find(keyspace: Keyspace, bytes: Uint8Array, wanted: FieldsWanted, others: readonly OtherFields[], done: Found): void {
    const { clock, stamps, epoch, codec, limits, send } = this.#context;
    const { key, shown } = keyspace.collections.stateOf(bytes, collectionTime(clock, stamps));
    const { type } = shown;
    // Whether the key exists depends on all fields, unless all replicas say that it does.
    if (type !== undefined && wanted !== 'all' && others.every(({ summary }) => summary?.type === type)) {
      const names = wanted === undefined ? [] : namesIn(wanted, type);
      if (names !== undefined) return done([EXPIRY_NAME, ...names].map(name => fieldKeyOf(key, name)));
    }
    const count = keyspace.collections.records.index?.tallyOf(key)?.fields ?? 0;
    const bucketCount = count <= FEW_FIELDS ? 1 : Math.ceil(Math.sqrt(count));
    const digests = bucketsOf(keyspace, key, bucketCount).map(digestOf);
    const names = new Map<string, Uint8Array>();
    this.#polls.begin({
      members: others.map(({ peer }) => peer),
      // The reader then has time to ask other replicas.
      timeoutMs: limits.requestTimeoutMs / 2,
      needsAllLinks: true,
      ask: (peer, id) => send(peer, codec.encode(CompareFields, { id, epoch, db: keyspace.db, key, digests })),
      take: answer => {
        for (const [text, { name }] of unmatchedIn(bucketsOf(keyspace, key, bucketCount), answer))
          names.set(text, name);
      },
      done: failure => done(failure ?? [...names.values()].map(name => fieldKeyOf(key, name))),
    });
  }

  onCompare(from: Peer, { id, epoch, db, key, digests }: CompareFields): void {
    const keyspace = this.#context.keyspaces.get(db);
    if (!isOfThisEpoch(this.#context, from, epoch) || !keyspace?.placement.isHeldHere(slotOf(key))) return;
    const own = bucketsOf(keyspace, Buffer.from(key), digests.length);
    const buckets = [...own.keys()].filter(bucket => !isSameDigest(digestOf(own[bucket]!), digests[bucket]));
    const fields = buckets.flatMap(bucket => own[bucket]!);
    this.#context.send(from, this.#context.codec.encode(DifferingFields, { id, buckets, fields }));
  }

  onDiffering(from: Peer, answer: DifferingFields): void {
    this.#polls.answered(from, answer.id, answer);
  }

  tick(): void {
    this.#polls.tick();
  }
}

/** The fields that only one of two replicas has, or that they have in different versions. By `keyName`. */
function unmatchedIn(own: Buckets, { buckets, fields }: DifferingFields): ReadonlyMap<string, Version> {
  const unmatched = new Map(buckets.flatMap(bucket => own[bucket] ?? []).map(each => [keyName(each.name), each]));
  for (const { name, digest } of fields) {
    if (isSameDigest(digest, unmatched.get(keyName(name))?.digest)) unmatched.delete(keyName(name));
    else unmatched.set(keyName(name), { name: Buffer.from(name), digest });
  }
  return unmatched;
}

/** What a replica says of its fields of a key in the answer to a read; undefined if it has none. */
export function summaryOf(
  { clock, stamps }: ReplicationContext,
  { collections }: Keyspace,
  slot: number,
  key: Uint8Array,
): FieldsSummary | undefined {
  if (!collections.has(slot, key)) return undefined;
  const { tally, shown } = collections.stateOf(key, collectionTime(clock, stamps));
  return tally!.fields + tally!.hasExpiry === 0 ? undefined : { digest: tally!.digest, type: shown.type };
}

export function isSameDigest(a: Digest | undefined, b: Digest | undefined): boolean {
  return a?.[0] === b?.[0] && a?.[1] === b?.[1];
}

function bucketsOf({ store, collections }: Keyspace, key: Buffer, count: number): Buckets {
  const buckets = Array.from({ length: count }, (): Version[] => []);
  for (const { name, hash, ref } of collections.records.liveOf(key))
    buckets[hash % count]!.push({ name, digest: store.digestOf(hash, ref) });
  return buckets;
}

function digestOf(versions: readonly Version[]): Digest {
  let [low, high] = [0, 0];
  for (const { digest } of versions) [low, high] = [low ^ digest[0], high ^ digest[1]];
  return [low >>> 0, high >>> 0];
}
