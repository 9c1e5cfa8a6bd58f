import type { ActorIndex, Actors } from '../../cluster/clocks/actors.ts';
import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import { type Dot, EMPTY_VECTOR, type VersionVector } from '../../cluster/clocks/vector-clock.ts';
import { type ByteReader, MalformedMessageError } from '../../lib/byte-reader.ts';
import type { ByteWriter } from '../../lib/byte-writer.ts';
import { CounterCodec } from '../../storage/records/counter-codec.ts';
import { type Counter, markOf } from '../../storage/records/counter-crdt.ts';
import { isLargeDeadline } from '../../storage/records/deadline.ts';
import { DELETED, type Expiry, type StoredRecord } from '../../storage/records/record.ts';
import type { KnownVersion } from '../../storage/records/versions.ts';
import { ActorCodec } from './actor-codec.ts';
import { naturalOf, readNatural, readStamp } from './checked-reads.ts';

const TOMBSTONE = 1;
const EXPIRY = 2;
/** The expiry was written together with the value: its dot is the value's and is not repeated. */
const EXPIRY_OF_VALUE = 4;
const VECTOR = 8;
const COUNTER = 16;
const PREVIOUS = 32;
/** Added to the number of dots if the mark of a counter follows them. */
const MARK = 4;

/**
 * Encodes and decodes records.
 *
 * ```text
 * flags u8 · actor (u8 length, bytes) · stamp f64 · [expiry: at f64, [actor, stamp f64]] · [vector: u8 × (actor, stamp
 * f64)] · [counter (`counter-codec.ts`)] · [previous stamp f64]
 * ```
 */
export class RecordCodec {
  readonly actors: ActorCodec;
  readonly counters: CounterCodec = new CounterCodec(this);
  readonly readStamp = readStamp;
  readonly #markOf: (counter: Omit<Counter, 'mark'>) => number;

  constructor(actors: Actors) {
    this.actors = new ActorCodec(actors);
    this.#markOf = counter => markOf(actors, counter);
  }

  /** Writes everything of a record except its value. */
  writeVersion(out: ByteWriter, record: StoredRecord): void {
    const { dot, value, vector, expiry, counter, previous } = record;
    const expiryOfValue = expiry !== undefined && expiry.dot.stamp === dot.stamp && expiry.dot.actor === dot.actor;
    out.u8(
      (value === undefined ? TOMBSTONE : 0) |
        (expiry === undefined ? 0 : EXPIRY) |
        (expiryOfValue ? EXPIRY_OF_VALUE : 0) |
        (vector.size === 0 ? 0 : VECTOR) |
        (counter === undefined ? 0 : COUNTER) |
        (previous === undefined ? 0 : PREVIOUS),
    );
    this.writeDot(out, dot.actor, dot.stamp);
    if (expiry !== undefined) {
      out.f64(expiry.atMs);
      if (!expiryOfValue) this.writeDot(out, expiry.dot.actor, expiry.dot.stamp);
    }
    if (vector.size > 0) {
      out.u8(vector.size);
      for (const [actor, stamp] of vector) this.writeDot(out, actor, stamp);
    }
    if (counter !== undefined) this.counters.write(out, counter);
    if (previous !== undefined) out.natural(previous);
  }

  /** Reads a record whose value is the rest of the message. */
  readToEnd(input: ByteReader): StoredRecord {
    return this.#read(input, true);
  }

  /** Reads a record whose value has a length prefix. */
  readPrefixed(input: ByteReader): StoredRecord {
    return this.#read(input, false);
  }

  writeActor(out: ByteWriter, actor: ActorIndex): void {
    const name = this.actors.encode(actor);
    out.u8(name.length);
    out.raw(name);
  }

  writeDot(out: ByteWriter, actor: ActorIndex, stamp: Stamp): void {
    this.writeActor(out, actor);
    out.natural(stamp);
  }

  readDot(input: ByteReader): Dot {
    const actor = this.actors.read(input, input.u8());
    return { actor, stamp: readStamp(input) };
  }

  /**
   * Writes a count, then the value's dot and the expiry's: 0 for no version, 1, or 2 with an expiry. 4 more if the mark
   * of a counter follows.
   */
  writeDots(out: ByteWriter, version: KnownVersion | undefined): void {
    if (version === undefined) return out.u8(0);
    const { dot, expiryDot, mark = 0 } = version;
    out.u8((expiryDot === undefined ? 1 : 2) + (mark === 0 ? 0 : MARK));
    this.writeDot(out, dot.actor, dot.stamp);
    if (expiryDot !== undefined) this.writeDot(out, expiryDot.actor, expiryDot.stamp);
    if (mark !== 0) out.natural(mark);
  }

  readDots(input: ByteReader): KnownVersion | undefined {
    const code = input.u8();
    const count = code & ~MARK;
    if (count > 2) throw new MalformedMessageError(`Cannot read a version: it has ${count} dots, the limit is 2`);
    if (count === 0) return undefined;
    const version = { dot: this.readDot(input), expiryDot: count === 2 ? this.readDot(input) : undefined };
    return code === count ? version : { ...version, mark: readNatural(input, 'the mark of a counter') };
  }

  /** Like `readDots`, but a version is required. */
  readVersion(input: ByteReader): KnownVersion {
    const version = this.readDots(input);
    if (version === undefined) throw new MalformedMessageError('Cannot read a version: it has no dot');
    return version;
  }

  #read(input: ByteReader, valueIsRest: boolean): StoredRecord {
    const flags = input.u8();
    const dot = this.readDot(input);
    let expiry: Expiry | undefined;
    if (flags & EXPIRY) {
      const time = input.f64();
      const atMs = time === DELETED || isLargeDeadline(time) ? time : naturalOf(time, 'a time');
      expiry = { atMs, dot: flags & EXPIRY_OF_VALUE ? dot : this.readDot(input) };
    }
    const vector = flags & VECTOR ? this.#readVector(input) : EMPTY_VECTOR;
    const counter = flags & COUNTER ? this.counters.read(input, this.#markOf) : undefined;
    const previous = flags & PREVIOUS ? readStamp(input) : undefined;
    const bytes = valueIsRest ? input.rest() : input.bytes();
    const value = flags & TOMBSTONE ? undefined : bytes;
    return { dot, value, vector, expiry, counter, previous };
  }

  #readVector(input: ByteReader): VersionVector {
    const vector = new Map<ActorIndex, Stamp>();
    for (let left = input.u8(); left > 0; left--) {
      const { actor, stamp } = this.readDot(input);
      vector.set(actor, stamp);
    }
    return vector;
  }
}
