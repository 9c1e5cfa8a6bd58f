import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import { readNatural, readStamp, readWord } from '../../engine-host/wire/checked-reads.ts';
import {
  bytes,
  checked,
  dot,
  type Field,
  list,
  natural,
  struct,
  u8,
  u32,
  type ValueOf,
  word,
} from '../../engine-host/wire/fields.ts';
import { BODY_THRESHOLD_BYTES, type Encoded, endMessage, MessageType } from '../../engine-host/wire/message-type.ts';
import type { RecordCodec } from '../../engine-host/wire/record-codec.ts';
import type { ByteReader } from '../../lib/byte-reader.ts';
import { ByteWriter } from '../../lib/byte-writer.ts';
import { MAX_STRING_BYTES } from '../../protocol/redis/key-limits.ts';
import type { LatestWrites } from '../../records/crdt/write-order.ts';
import type { Digest } from '../../storage/merkle/contribution.ts';
import type { ActorTotal } from '../../storage/records/counter-crdt.ts';
import type { StoredRecord } from '../../storage/records/record.ts';
import type { ValueDelta } from '../../storage/records/value-delta.ts';
import { CRDT_TYPES, type CrdtType } from '../../storage/records/value-type.ts';
import type { KnownVersion } from '../../storage/records/versions.ts';
import { layout } from './layout.ts';

/** Coordinator to replica: store this record. With `id` 0 it is not acknowledged. */
export interface Replicate {
  readonly id: number;
  readonly epoch: number;
  readonly db: number;
  readonly key: Buffer;
  readonly record: StoredRecord;
}

/**
 * Replica to coordinator.
 *
 * - `stored`: the replica holds the record; this is an acknowledgement.
 * - `behind`: the replica holds a higher timestamp for the key, `stamp`, and has never held the record; this is not an
 *   acknowledgement.
 * - `overtaken`: the same, but the replica may have held the record before.
 * - `rebuilding`: stored, but the replica has lost data, possibly including a higher timestamp.
 */
export interface Replicated {
  readonly id: number;
  readonly status: 'stored' | 'behind' | 'rebuilding' | 'overtaken';
  readonly stamp: Stamp;
  /** Optional bytes at the end of the message. */
  readonly unobserved?: UnobservedWrites | undefined;
}

/** What a replica holds of a key that a `SET` has not replaced, because its coordinator had not observed it. */
export interface UnobservedWrites {
  readonly totals: readonly ActorTotal[];
  /** The highest timestamp of the key's fields; `NO_STAMP` if it has none. */
  readonly fieldsStamp: Stamp;
}

/** Coordinator to replica: requests its version of a key. If that equals `known`, the response omits the record. */
export interface ReplicaRead {
  readonly id: number;
  readonly epoch: number;
  readonly db: number;
  readonly key: Buffer;
  readonly known: KnownVersion | undefined;
}

export interface ReplicaReadReply {
  readonly id: number;
  /** Whether the replica is rebuilding the key's slot. Its record is merged, but does not count towards R. */
  readonly rebuilding: boolean;
  /** `absent` also stands for a large value that `known` has replaced. */
  readonly status: 'same' | 'absent' | 'record';
  readonly record: StoredRecord | undefined;
  /** Present only if the replica has live fields of the key. */
  readonly fields?: FieldsSummary | undefined;
}

/** A summary of a replica's copy of a collection. */
export interface FieldsSummary {
  /** The digest of its live fields and its expiry. */
  readonly digest: Digest;
  /** Undefined if all fields have expired, or the key has other registers than its first expiry. */
  readonly type: CrdtType | undefined;
  /** Only for a collection that is too large for `CompareFields`. */
  readonly writes?: LatestWrites | undefined;
}

const REPLICATED_STATUSES = ['stored', 'behind', 'rebuilding', 'overtaken'] as const;
const READ_STATUSES = ['same', 'absent', 'record'] as const;

/** Flags of the reply to a read. */
const REBUILDING = 1;
const HAS_FIELDS = 2;
const HAS_WRITES = 4;

/** Encodes and decodes the messages between coordinators and replicas. Decoders start after the type byte. */
export class ReplicaMessages {
  readonly #records: RecordCodec;
  readonly #out = new ByteWriter();

  constructor(records: RecordCodec) {
    this.#records = records;
  }

  encodeReplicate(id: number, epoch: number, db: number, key: Uint8Array, record: StoredRecord): Encoded {
    return this.#endWithRecord(this.#begin(MessageType.replicate, id), epoch, db, key, record);
  }

  /** A `Replicate` without acknowledgement that the receiver passes on to the other writers of its region. */
  encodeRelay(epoch: number, db: number, key: Uint8Array, record: StoredRecord): Encoded {
    return this.#endWithRecord(this.#begin(MessageType.relay, 0), epoch, db, key, record);
  }

  #endWithRecord(out: ByteWriter, epoch: number, db: number, key: Uint8Array, record: StoredRecord): Encoded {
    out.u32(epoch);
    out.u8(db);
    out.bytes(key);
    this.#records.writeVersion(out, record);
    return endMessage(out, record.value);
  }

  decodeReplicate(input: ByteReader): Replicate {
    const id = readNatural(input, 'an operation number');
    const epoch = input.u32();
    const db = input.u8();
    const key = input.bytes();
    return { id, epoch, db, key, record: this.#records.readToEnd(input) };
  }

  encodeReplicated({ id, status, stamp, unobserved }: Replicated): Encoded {
    const out = this.#begin(MessageType.replicated, id);
    out.u8(REPLICATED_STATUSES.indexOf(status));
    out.natural(stamp);
    if (unobserved !== undefined) {
      out.natural(unobserved.fieldsStamp);
      this.#records.counters.writeTotals(out, unobserved.totals);
    }
    return endMessage(out);
  }

  decodeReplicated(input: ByteReader): Replicated {
    const id = readNatural(input, 'an operation number');
    const status = readWord(input, REPLICATED_STATUSES, 'a status');
    const stamp = readStamp(input);
    if (input.remaining === 0) return { id, status, stamp };
    const fieldsStamp = readStamp(input);
    return { id, status, stamp, unobserved: { fieldsStamp, totals: this.#records.counters.readTotals(input) } };
  }

  encodeRead(id: number, epoch: number, db: number, key: Uint8Array, known: KnownVersion | undefined): Encoded {
    const out = this.#begin(MessageType.read, id);
    out.u32(epoch);
    out.u8(db);
    out.bytes(key);
    this.#records.writeDots(out, known);
    return endMessage(out);
  }

  decodeRead(input: ByteReader): ReplicaRead {
    const id = readNatural(input, 'an operation number');
    const epoch = input.u32();
    const db = input.u8();
    const key = input.bytes();
    return { id, epoch, db, key, known: this.#records.readDots(input) };
  }

  encodeReadReply({ id, rebuilding, status, record, fields }: ReplicaReadReply): Encoded {
    const out = this.#begin(MessageType.readReply, id);
    out.u8((rebuilding ? REBUILDING : 0) | (fields === undefined ? 0 : HAS_FIELDS) | (fields?.writes ? HAS_WRITES : 0));
    out.u8(READ_STATUSES.indexOf(status));
    if (fields !== undefined) {
      for (const word of fields.digest) out.u32(word);
      out.u8(fields.type === undefined ? CRDT_TYPES.length : CRDT_TYPES.indexOf(fields.type));
    }
    if (fields?.writes !== undefined) {
      this.#records.writeDot(out, fields.writes.actor, fields.writes.stamp);
      out.natural(fields.writes.othersStamp);
    }
    if (record !== undefined) this.#records.writeVersion(out, record);
    return endMessage(out, record?.value);
  }

  decodeReadReply(input: ByteReader): ReplicaReadReply {
    const id = readNatural(input, 'an operation number');
    const flags = input.u8();
    const status = readWord(input, READ_STATUSES, 'a status');
    let fields: FieldsSummary | undefined =
      flags & HAS_FIELDS ? { digest: [input.u32(), input.u32()], type: CRDT_TYPES[input.u8()] } : undefined;
    if (fields !== undefined && flags & HAS_WRITES)
      fields = { ...fields, writes: { ...this.#records.readDot(input), othersStamp: readStamp(input) } };
    const record = status === 'record' ? this.#records.readToEnd(input) : undefined;
    return { id, rebuilding: (flags & REBUILDING) !== 0, status, record, fields };
  }

  #begin(type: number, id: number): ByteWriter {
    this.#out.reset();
    this.#out.u8(type);
    this.#out.natural(id);
    return this.#out;
  }
}

/**
 * Announces that the response to a request carries a large value, so that the requester extends its timeout. `answers` is
 * the kind of request that `id` refers to. For an anti-entropy page, `id` is the round's.
 */
export const LargeValueNotice = layout(
  MessageType.largeValueNotice,
  struct({ id: natural, answers: word(['read', 'forward', 'page']), bytes: natural }),
);
export type LargeValueNotice = ValueOf<typeof LargeValueNotice>;

/** A record whose value is the rest of the message. */
const record: Field<StoredRecord> = {
  write(draft, stored) {
    const { value } = stored;
    draft.records.writeVersion(draft.out, stored);
    if (value === undefined) return;
    if (value.length >= BODY_THRESHOLD_BYTES) draft.body = value;
    else draft.out.raw(value);
  },
  read: (input, records) => records.readToEnd(input),
};

const delta = checked<ValueDelta>(
  struct({ base: dot, length: u32, ranges: list(u32, struct({ offset: u32, bytes })) }),
  ({ length, ranges }) =>
    length > MAX_STRING_BYTES || ranges.some(range => range.offset + range.bytes.length > length)
      ? 'a delta exceeds the length of its value'
      : undefined,
);

/** A `Replicate` whose record has an empty value in place of the one that the delta yields. */
export const ReplicateDelta = layout(
  MessageType.replicateDelta,
  struct({ id: natural, epoch: u32, db: u8, key: bytes, delta, record }),
);
export type ReplicateDelta = ValueOf<typeof ReplicateDelta>;

/** The response to a `ReplicateDelta` of a replica that does not hold its base. Nothing was stored. */
export const BaseMissing = layout(MessageType.baseMissing, struct({ id: natural, db: u8, key: bytes }));
export type BaseMissing = ValueOf<typeof BaseMissing>;

/** Hinted handoff of a record to a replica that missed it. The response is `Hinted`. */
export const HintHandoff = layout(MessageType.hint, struct({ id: natural, epoch: u32, db: u8, key: bytes, record }));
export type HintHandoff = ValueOf<typeof HintHandoff>;

/** Acknowledges that this node holds the record that was sent under this id, or a newer one. */
export const Hinted = layout(MessageType.hinted, natural);

/**
 * Requests that a fallback replica hold a record until `replicas` have it: bit i is writer i of the key's slot
 * (`Placement.writersOf`). The response is `replicated`.
 */
export const FallbackRequest = layout(
  MessageType.fallback,
  struct({ id: natural, replicas: u32, epoch: u32, db: u8, key: bytes, record }),
);
export type FallbackRequest = ValueOf<typeof FallbackRequest>;
