import { type ByteReader, MalformedMessageError, readerOf } from '../../lib/byte-reader.ts';
import { ByteWriter } from '../../lib/byte-writer.ts';
import { SLOT_COUNT } from '../../lib/slots.ts';
import type { StoredRecord } from '../../store/record.ts';
import { readNatural, readStamp } from '../../wire/checked-reads.ts';
import { digest, type Field, natural, stamp, struct, type ValueOf } from '../../wire/fields.ts';
import { type Encoded, MessageType } from '../../wire/message-type.ts';
import type { RecordCodec } from '../../wire/record-codec.ts';
import { SummaryVector } from './summary-vector.ts';

/** A key and its record, as sent in a delta. */
export interface Change {
  readonly key: Buffer;
  readonly record: StoredRecord;
}

const summary: Field<SummaryVector> = {
  write({ out, records }, { base, flushedUpTo, entries }) {
    out.f64(base);
    out.f64(flushedUpTo);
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

/** Two words for each slot. */
const words: Field<Uint32Array> = {
  write({ out }, all) {
    for (const word of all) out.u32(word);
  },
  read: input => new Uint32Array(2 * SLOT_COUNT).map(() => input.u32()),
};

/** The fields of each message kind except `delta`. */
const FIELDS = {
  /** The digest of the sender's summary vector, and the timestamp up to which all members have every write. */
  greeting: struct({ digest, stableUpTo: stamp }),
  /** Requests the writes that this vector does not include. */
  pull: struct({ id: natural, summary }),
  /** Requests the next part of a delta. */
  next: struct({ id: natural }),
  /** Requests the durable summary vector, and a lower bound for the receiver's future timestamps. */
  survey: struct({ id: natural }),
  surveyed: struct({ id: natural, laterAbove: stamp, summary }),
  /** Requests the digests of all slots. */
  compare: struct({ id: natural }),
  compared: struct({ id: natural, words }),
};
type Fields = typeof FIELDS;

/** One part of the response to a `pull`. The last part has the sender's summary vector. */
interface Delta {
  readonly kind: 'delta';
  readonly id: number;
  readonly changes: readonly Change[];
  readonly summary: SummaryVector | undefined;
  /** The length of the large value in the next part; 0 if it has none. */
  readonly nextBytes: number;
  /** False while the sender is itself resyncing. */
  readonly isComplete: boolean;
}

export type MirrorMessage =
  | Delta
  | { [Kind in keyof Fields]: { readonly kind: Kind } & ValueOf<Fields[Kind]> }[keyof Fields];

/** A value of at least this length is normally sent at the end of a part, without a copy. */
export const LARGE_BYTES = 1 << 20;

/** Whether a received value is large and takes most of its message, so that it can be kept without a copy. */
export function fillsMessage(value: Uint8Array): boolean {
  return value.length >= LARGE_BYTES && 2 * value.length >= value.buffer.byteLength;
}

const KINDS = ['greeting', 'pull', 'next', 'delta', 'survey', 'surveyed', 'compare', 'compared'] as const;
const END = 0;
const CHANGE = 1;
const LARGE_IS_NEXT = 2;

/** Encodes and decodes the messages of mirror keyspaces (docs/internals/bus.md). */
export class MirrorMessages {
  readonly #records: RecordCodec;
  readonly #out = new ByteWriter();

  constructor(records: RecordCodec) {
    this.#records = records;
  }

  /** Any message but a delta. */
  encode(db: number, message: Exclude<MirrorMessage, { kind: 'delta' }>): Encoded {
    const out = this.#begin(db, message.kind);
    const fields: Field<object> = FIELDS[message.kind];
    fields.write({ out, records: this.#records, body: undefined }, message);
    return { head: out.view(), body: undefined };
  }

  /** Starts a part of a delta, to which the caller adds changes. */
  delta(db: number, id: number): DeltaPart {
    const out = this.#begin(db, 'delta');
    out.f64(id);
    return new DeltaPart(out, this.#records, this);
  }

  /** @throws MalformedMessageError */
  decode(message: Buffer): { readonly db: number; readonly message: MirrorMessage } {
    const input = readerOf(message, 1);
    const db = input.u8();
    const kind = KINDS[input.u8()];
    if (kind === undefined) throw new MalformedMessageError('Cannot read a message of a mirror keyspace: unknown kind');
    if (kind === 'delta') return { db, message: this.#readDelta(readNatural(input, 'an id'), input) };
    return { db, message: { kind, ...FIELDS[kind].read(input, this.#records) } as MirrorMessage };
  }

  writeSummary(out: ByteWriter, vector: SummaryVector): void {
    summary.write({ out, records: this.#records, body: undefined }, vector);
  }

  readSummary(input: ByteReader): SummaryVector {
    return summary.read(input, this.#records);
  }

  #begin(db: number, kind: MirrorMessage['kind']): ByteWriter {
    const out = this.#out;
    out.reset();
    out.u8(MessageType.mirror);
    out.u8(db);
    out.u8(KINDS.indexOf(kind));
    return out;
  }

  #readDelta(id: number, input: ByteReader): MirrorMessage {
    const changes: Change[] = [];
    let summary: SummaryVector | undefined;
    let isComplete = false;
    let nextBytes = 0;
    while (input.remaining > 0) {
      const item = input.u8();
      if (item === LARGE_IS_NEXT) nextBytes = readNatural(input, 'a length');
      else if (item === CHANGE) changes.push({ key: input.bytes(), record: this.#records.readPrefixed(input) });
      else if (item === END) {
        isComplete = input.u8() === 1;
        summary = this.readSummary(input);
      } else throw new MalformedMessageError(`Cannot read a delta: it has an item of kind ${item}`);
    }
    return { kind: 'delta', id, changes, isComplete, summary, nextBytes };
  }
}

/** A part of a delta under construction. */
export class DeltaPart {
  readonly #out: ByteWriter;
  readonly #records: RecordCodec;
  readonly #messages: MirrorMessages;
  #body: Uint8Array | undefined;

  constructor(out: ByteWriter, records: RecordCodec, messages: MirrorMessages) {
    this.#out = out;
    this.#records = records;
    this.#messages = messages;
  }

  get byteLength(): number {
    return this.#out.length;
  }

  /** Whether the part ends with a large value, so that nothing can follow. */
  get isFull(): boolean {
    return this.#body !== undefined;
  }

  /** @param isLast whether to end the part with the value, instead of copying it. */
  add(key: Uint8Array, record: StoredRecord, isLast: boolean): void {
    const out = this.#out;
    out.u8(CHANGE);
    this.#records.writeKey(out, key);
    this.#records.writeVersion(out, record);
    const { value } = record;
    out.u32(value?.length ?? 0);
    if (value === undefined) return;
    if (isLast) this.#body = value;
    else out.raw(value);
  }

  /** Announces a large value in the next part, so that the receiver extends its timeout. */
  announceLarge(bytes: number): void {
    this.#out.u8(LARGE_IS_NEXT);
    this.#out.f64(bytes);
  }

  /** Ends the whole delta. */
  end(summary: SummaryVector, isComplete: boolean): void {
    this.#out.u8(END);
    this.#out.u8(isComplete ? 1 : 0);
    this.#messages.writeSummary(this.#out, summary);
  }

  encoded(): Encoded {
    return this.#records.encoded(this.#out, this.#body);
  }
}
