import type { Stamp } from '../../clock/hybrid-clock.ts';
import type { Digest } from '../../digest/contribution.ts';
import { type ByteReader, MalformedMessageError, readerOf } from '../../lib/byte-reader.ts';
import { ByteWriter } from '../../lib/byte-writer.ts';
import { SLOT_COUNT } from '../../lib/slots.ts';
import type { StoredRecord } from '../../store/record.ts';
import { readNatural, readStamp } from '../../wire/checked-reads.ts';
import { type Encoded, MessageType } from '../../wire/message-type.ts';
import type { RecordCodec } from '../../wire/record-codec.ts';
import { SummaryVector } from './summary-vector.ts';

/** A key's record, as one node sends it to another. */
export interface Change {
  readonly key: Buffer;
  readonly record: StoredRecord;
}

/** The messages between two nodes about one keyspace. */
export type MirrorMessage =
  /** This is the digest of my summary vector, and all members have every write up to this stamp. */
  | { readonly kind: 'greeting'; readonly digest: Digest; readonly stableUpTo: Stamp }
  /** Send me what this vector does not include. */
  | { readonly kind: 'pull'; readonly id: number; readonly summary: SummaryVector }
  /** Send me the next part. */
  | { readonly kind: 'next'; readonly id: number }
  /** A part of the answer. The last one has the sender's summary vector. */
  | {
      readonly kind: 'delta';
      readonly id: number;
      readonly changes: readonly Change[];
      readonly summary: SummaryVector | undefined;
      /** The length of the large value in the next part; 0 if it has none. */
      readonly nextBytes: number;
      /** Whether the sender has all keys, as far as it knows. False while it gets them itself. */
      readonly isComplete: boolean;
    }
  /** What do you have on disk, and above which stamp will all your later writes be? */
  | { readonly kind: 'survey'; readonly id: number }
  | { readonly kind: 'surveyed'; readonly id: number; readonly summary: SummaryVector; readonly laterAbove: Stamp }
  /** The digests of your slots? */
  | { readonly kind: 'compare'; readonly id: number }
  /** Two words for each slot. */
  | { readonly kind: 'compared'; readonly id: number; readonly words: Uint32Array };

/** A value of at least this length has a part of its own, is not copied, and is kept as it arrives. */
export const LARGE_BYTES = 1 << 20;

const KINDS = ['greeting', 'pull', 'next', 'delta', 'survey', 'surveyed', 'compare', 'compared'] as const;
const END = 0;
const CHANGE = 1;
const LARGE_IS_NEXT = 2;

/** Encodes and decodes the messages of mirror keyspaces (docs/bus.md). */
export class MirrorMessages {
  readonly #records: RecordCodec;
  readonly #out = new ByteWriter();

  constructor(records: RecordCodec) {
    this.#records = records;
  }

  /** Any message but a delta. */
  encode(db: number, message: Exclude<MirrorMessage, { kind: 'delta' }>): Encoded {
    const out = this.#begin(db, message.kind);
    if (message.kind === 'greeting') {
      for (const word of message.digest) out.u32(word);
      out.f64(message.stableUpTo);
    } else {
      out.f64(message.id);
      if (message.kind === 'surveyed') out.f64(message.laterAbove);
      if (message.kind === 'pull' || message.kind === 'surveyed') this.writeSummary(out, message.summary);
      if (message.kind === 'compared') for (const word of message.words) out.u32(word);
    }
    return { head: out.view(), body: undefined };
  }

  /** Begins a part of a delta. Changes are added to it one by one. */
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
    return { db, message: this.#read(kind, input) };
  }

  writeSummary(out: ByteWriter, summary: SummaryVector): void {
    out.f64(summary.base);
    out.f64(summary.flushedUpTo);
    out.u32(summary.entries.size);
    for (const [actor, stamp] of summary.entries) this.#records.writeDot(out, actor, stamp);
  }

  readSummary(input: ByteReader): SummaryVector {
    const summary = new SummaryVector(readStamp(input));
    summary.flush(readStamp(input));
    for (let left = input.count(LEAST_DOT_BYTES); left > 0; left--) {
      const { actor, stamp } = this.#records.readDot(input);
      summary.raise(actor, stamp);
    }
    return summary;
  }

  #begin(db: number, kind: MirrorMessage['kind']): ByteWriter {
    const out = this.#out;
    out.reset();
    out.u8(MessageType.mirror);
    out.u8(db);
    out.u8(KINDS.indexOf(kind));
    return out;
  }

  #read(kind: MirrorMessage['kind'], input: ByteReader): MirrorMessage {
    if (kind === 'greeting') return { kind, digest: [input.u32(), input.u32()], stableUpTo: readStamp(input) };
    const id = readNatural(input, 'an id');
    switch (kind) {
      case 'pull':
        return { kind, id, summary: this.readSummary(input) };
      case 'surveyed':
        return { kind, id, laterAbove: readStamp(input), summary: this.readSummary(input) };
      case 'compared': {
        const words = new Uint32Array(2 * SLOT_COUNT);
        for (let i = 0; i < words.length; i++) words[i] = input.u32();
        return { kind, id, words };
      }
      case 'delta':
        return this.#readDelta(id, input);
      default:
        return { kind, id };
    }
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

/** An actor's name has at least one byte, its length another, and a stamp eight. */
const LEAST_DOT_BYTES = 10;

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

  add(key: Uint8Array, record: StoredRecord): void {
    const out = this.#out;
    out.u8(CHANGE);
    this.#records.writeKey(out, key);
    this.#records.writeVersion(out, record);
    const { value } = record;
    out.u32(value?.length ?? 0);
    if (value === undefined) return;
    if (value.length >= LARGE_BYTES) this.#body = value;
    else out.raw(value);
  }

  /** The next part has a large value, and the receiver has to wait longer for it. */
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
