import { readStamp } from '../engine-host/wire/checked-reads.ts';
import {
  boolean,
  checked,
  type Draft,
  digest,
  type Field,
  f64,
  list,
  natural,
  slot,
  stamp,
  struct,
  u16,
  type ValueOf,
} from '../engine-host/wire/fields.ts';
import { type Encoded, MessageType } from '../engine-host/wire/message-type.ts';
import type { RecordCodec } from '../engine-host/wire/record-codec.ts';
import { type ByteReader, MalformedMessageError, readerOf } from '../lib/byte-reader.ts';
import { ByteWriter } from '../lib/byte-writer.ts';
import { SLOT_COUNT } from '../protocol/redis/slots.ts';
import { END_OF_KEYS, type ScanPosition } from '../storage/operations/key-page.ts';
import type { StoredRecord } from '../storage/records/record.ts';
import { SummaryVector } from './summary-vector.ts';

/** A key and its record, as sent in a delta. */
export interface Change {
  readonly key: Buffer;
  readonly record: StoredRecord;
}

/** The keys in [`from`, `to`), and the writes to them that a node has. */
export interface KeyRange {
  readonly from: ScanPosition;
  readonly to: ScanPosition;
  readonly summary: SummaryVector;
}

/** How far a delta has come: the keys before `position` have all writes in `summary`. */
export interface Progress {
  readonly position: ScanPosition;
  readonly summary: SummaryVector;
}

export interface DeltaStatus {
  /** The sender's state when it sent the part. It is not complete while it is itself catching up. */
  readonly sender: { readonly summary: SummaryVector; readonly isComplete: boolean };
  readonly progress: Progress;
}

/** One part of the response to a pull. */
export interface DeltaPart {
  readonly id: number;
  /** Counts the parts from 0. Absent if the pull is declined. */
  readonly index?: number | undefined;
  readonly changes: readonly Change[];
  /** The size of the next part if it is large, so that the receiver extends its timeout; otherwise 0. */
  readonly nextBytes: number;
  readonly isLast: boolean;
  /** A last part without it declines the pull. */
  readonly status: DeltaStatus | undefined;
}

export function declinedPull(id: number): DeltaPart {
  return { id, changes: [], nextBytes: 0, isLast: true, status: undefined };
}

const summary: Field<SummaryVector> = {
  write({ out, records }, { base, flushedUpTo, entries }) {
    out.natural(base);
    out.natural(flushedUpTo);
    out.u32(entries.size);
    for (const [actor, latest] of entries) records.writeDot(out, actor, latest);
  },
  read(input, records) {
    const vector = new SummaryVector(readStamp(input));
    vector.flush(readStamp(input));
    for (let left = input.u32(); left > 0; left--) {
      const dot = records.readDot(input);
      vector.raise(dot.actor, dot.stamp);
    }
    return vector;
  },
};

const position = checked(natural, value => (value > END_OF_KEYS ? `${value} is no key position` : undefined));
const progress: Field<Progress> = struct({ position, summary });
const statusField = struct({ sender: struct({ summary, isComplete: boolean }), progress });

/** Two words for each slot. */
const words: Field<Uint32Array> = {
  write({ out }, all) {
    for (const word of all) out.u32(word);
  },
  read: input => new Uint32Array(2 * SLOT_COUNT).map(() => input.u32()),
};

/** A size that only sets a timeout. It need not be whole: 0.8.0 sends fractions. */
const estimate = checked(f64, bytes => (bytes >= 0 && Number.isFinite(bytes) ? undefined : `${bytes} is no size`));

/** The items of a delta. */
const END = 0;
const CHANGE = 1;
const NEXT_BYTES = 2;
const STATUS = 3;
const INDEX = 4;

/** What `END` says about its sender. */
const DECLINED = 0;
const COMPLETE = 1;
const CATCHING_UP = 2;

/** A value of at least this length is sent without a copy if it ends its part. */
const LARGE_BYTES = 1 << 20;

const delta: Field<DeltaPart> = {
  write(draft, { id, index, changes, nextBytes, isLast, status }) {
    const { out } = draft;
    out.natural(id);
    if (index !== undefined) {
      out.u8(INDEX);
      out.u32(index);
    }
    if (nextBytes > 0) {
      out.u8(NEXT_BYTES);
      estimate.write(draft, nextBytes);
    }
    if (isLast) {
      out.u8(END);
      out.u8(status === undefined ? DECLINED : status.sender.isComplete ? COMPLETE : CATCHING_UP);
      summary.write(draft, status?.sender.summary ?? new SummaryVector());
    } else if (status !== undefined) {
      out.u8(STATUS);
      statusField.write(draft, status);
    }
    for (const change of changes) writeChange(draft, change, change === changes.at(-1));
  },
  read(input, records) {
    const changes: Change[] = [];
    let part: DeltaPart = { id: natural.read(input, records), changes, nextBytes: 0, isLast: false, status: undefined };
    while (input.remaining > 0) {
      const item = input.u8();
      if (item === CHANGE) changes.push({ key: input.bytes(), record: records.readPrefixed(input) });
      else if (item === NEXT_BYTES) part = { ...part, nextBytes: estimate.read(input, records) };
      else if (item === INDEX) part = { ...part, index: input.u32() };
      else if (item === STATUS) part = { ...part, status: statusField.read(input, records) };
      else if (item === END) part = { ...part, isLast: true, status: readEnd(input, records) };
      else throw new MalformedMessageError(`Cannot read a delta: it has an item of kind ${item}`);
    }
    return part;
  },
};

function writeChange(draft: Draft, { key, record }: Change, isLast: boolean): void {
  const { out, records } = draft;
  const { value } = record;
  out.u8(CHANGE);
  out.bytes(key);
  records.writeVersion(out, record);
  out.u32(value?.length ?? 0);
  if (value === undefined) return;
  if (isLast && value.length >= LARGE_BYTES) draft.body = value;
  else out.raw(value);
}

function readEnd(input: ByteReader, records: RecordCodec): DeltaStatus | undefined {
  const state = input.u8();
  const sender = { isComplete: state === COMPLETE, summary: summary.read(input, records) };
  return state === DECLINED ? undefined : { sender, progress: { position: END_OF_KEYS, summary: sender.summary } };
}

/** The fields of each message kind. A kind's number on the bus is its index here. */
const FIELDS = {
  /** The digest of the sender's summary vector, and the timestamp up to which all members have every write. */
  greeting: struct({ digest, stableUpTo: stamp }),
  /** Requests the writes that this vector does not include. */
  pull: struct({ id: natural, summary }),
  /** Requests the next part of a delta. */
  next: struct({ id: natural }),
  delta,
  /** Requests the durable summary vector, and a lower bound for the receiver's future timestamps. */
  survey: struct({ id: natural }),
  surveyed: struct({ id: natural, laterAbove: stamp, summary }),
  /** Requests the digests of all slots. */
  compare: struct({ id: natural }),
  compared: struct({ id: natural, words }),
  /** A pull in which ascending ranges of keys have their own vectors. */
  pullRanges: struct({ id: natural, summary, ranges: list(u16, struct({ from: position, to: position, summary })) }),
  /** The digests of runs of slots, over the records that are live at `atMs`. */
  digests: struct({ summary, atMs: natural, runs: list(u16, struct({ first: slot, last: slot, digest })) }),
};
type Fields = typeof FIELDS;
const KINDS = Object.keys(FIELDS) as (keyof Fields)[];

export type MirrorMessage = { [Kind in keyof Fields]: { readonly kind: Kind } & ValueOf<Fields[Kind]> }[keyof Fields];

/** Whether a received value is large and takes most of its message, so that it can be kept without a copy. */
export function fillsMessage(value: Uint8Array): boolean {
  return value.length >= LARGE_BYTES && 2 * value.length >= value.buffer.byteLength;
}

/** Encodes and decodes the messages of mirror keyspaces (docs/internals/bus.md). */
export class MirrorMessages {
  readonly #records: RecordCodec;
  readonly #out = new ByteWriter();

  constructor(records: RecordCodec) {
    this.#records = records;
  }

  /** The result is valid until the next message is encoded. */
  encode(db: number, message: MirrorMessage): Encoded {
    const out = this.#out;
    out.reset();
    out.u8(MessageType.mirror);
    out.u8(db);
    out.u8(KINDS.indexOf(message.kind));
    const draft: Draft = { out, records: this.#records, body: undefined };
    const fields: Field<object> = FIELDS[message.kind];
    fields.write(draft, message);
    return { head: out.view(), body: draft.body };
  }

  /** @throws MalformedMessageError */
  decode(message: Buffer): { readonly db: number; readonly message: MirrorMessage } {
    const input = readerOf(message, 1);
    const db = input.u8();
    const kind = KINDS[input.u8()];
    if (kind === undefined) throw new MalformedMessageError('Cannot read a message of a mirror keyspace: unknown kind');
    return { db, message: { kind, ...FIELDS[kind].read(input, this.#records) } as MirrorMessage };
  }

  writeSummary(out: ByteWriter, vector: SummaryVector): void {
    summary.write({ out, records: this.#records, body: undefined }, vector);
  }

  readSummary(input: ByteReader): SummaryVector {
    return summary.read(input, this.#records);
  }

  writeProgress(out: ByteWriter, value: Progress): void {
    progress.write({ out, records: this.#records, body: undefined }, value);
  }

  readProgress(input: ByteReader): Progress {
    return progress.read(input, this.#records);
  }
}
