import type { ActorIndex } from '../../cluster/clocks/actors.ts';
import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import type { SessionRequirement } from '../../commands/core/key-operation.ts';
import { type ByteReader, MalformedMessageError } from '../../lib/byte-reader.ts';
import { ByteWriter } from '../../lib/byte-writer.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import { NEVER } from '../../storage/records/record.ts';
import type { SeenFields, SeenVersion } from '../../storage/records/seen-version.ts';
import type { ActorCodec } from './actor-codec.ts';
import { readNatural, readStamp } from './checked-reads.ts';

/** A version that a session has seen, and the slot and hash of its key. */
export interface SeenKey {
  readonly slot: number;
  readonly hash: number;
  readonly version: SeenVersion;
}

/** One keyspace's part of a session token. */
export interface TokenVersions {
  /** As in `SessionRequirement`. */
  readonly holders: readonly ActorIndex[];
  readonly keys: readonly SeenKey[];
  /** At least the timestamp of every version that the holders stand for. Releases without regions cannot decode it. */
  readonly heldUpTo?: Stamp | undefined;
}

const STAMP_BYTES = 8;

/** Flags of a version, in the two bits above a slot. */
const TOMBSTONE = 0x4000;
const EXPIRY = 0x8000;
/** Encodes the absence of a version. */
const NOTHING = TOMBSTONE | EXPIRY;
/** Marks a collection version. `writeOptional` writes no slot, and sets bit 0 to differ from `NOTHING`. */
const FIELDS = TOMBSTONE | EXPIRY;
const OPTIONAL_FIELDS = FIELDS | 1;

/** Encodes the versions that sessions have seen, for session tokens and forwarded operations. */
export class SeenCodec {
  readonly #actors: ActorCodec;
  readonly #out = new ByteWriter();

  constructor(actors: ActorCodec) {
    this.#actors = actors;
  }

  /**
   * Flags (u16), then, unless `NOTHING`, the actor (u8 length) and the timestamp. `EXPIRY` adds the expiry's timestamp
   * and time (f64); `FIELDS` adds whether they are shared (u8), and whether a digest follows (u8).
   */
  writeOptional(out: ByteWriter, version: SeenVersion | undefined): void {
    if (version === undefined) return out.u16(NOTHING);
    out.u16(version.fields === undefined ? flagsOf(version) : OPTIONAL_FIELDS);
    this.#writeActor(out, version.actor);
    writeStamps(out, version);
  }

  readOptional(input: ByteReader): SeenVersion | undefined {
    const flags = input.u16();
    if (flags === NOTHING) return undefined;
    return readStamps(input, flags, this.#actors.read(input, input.u8()));
  }

  /** The timestamp, the holders (u8 count) by name (u8 length), then the version as in `writeOptional`. */
  writeRequirement(out: ByteWriter, { afterStamp, holders, minimum }: SessionRequirement): void {
    out.f64(afterStamp);
    out.u8(holders.length);
    for (const holder of holders) this.#writeActor(out, holder);
    this.writeOptional(out, minimum);
  }

  readRequirement(input: ByteReader): SessionRequirement {
    const afterStamp = readStamp(input);
    const holders: ActorIndex[] = [];
    for (let left = input.u8(); left > 0; left--) holders.push(this.#readActor(input));
    return { afterStamp, holders, minimum: this.readOptional(input) };
  }

  /**
   * Writes the holder count (u8) and the names of all actors, holders first (u16 count). Then, for each key, its slot
   * and flags (u16), hash (u32), actor index (u16) and timestamps as in `writeOptional`: about 16 bytes per key.
   * `heldUpTo` (f64), if present, comes last.
   *
   * @returns scratch memory, valid until the next call.
   */
  encodeToken({ holders, keys, heldUpTo }: TokenVersions): Buffer {
    const actors = [...new Set([...holders, ...keys.map(({ version }) => version.actor)])];
    const out = this.#out;
    out.reset();
    out.u8(holders.length);
    out.u16(actors.length);
    for (const actor of actors) this.#writeActor(out, actor);
    for (const { slot, hash, version } of keys) {
      out.u16(slot | flagsOf(version));
      out.u32(hash);
      out.u16(actors.indexOf(version.actor));
      writeStamps(out, version);
    }
    if (heldUpTo !== undefined) out.f64(heldUpTo);
    return out.view();
  }

  decodeToken(input: ByteReader): TokenVersions {
    const holders = input.u8();
    const actors: ActorIndex[] = [];
    for (let left = input.u16(); left > 0; left--) actors.push(this.#readActor(input));
    const keys: SeenKey[] = [];
    while (input.remaining > STAMP_BYTES) {
      const flags = input.u16();
      const hash = input.u32();
      const actor = actors[input.u16()];
      if (actor === undefined) throw new MalformedMessageError('Cannot read a version: its actor is missing');
      keys.push({ slot: flags % SLOT_COUNT, hash, version: readStamps(input, flags, actor) });
    }
    return { holders: actors.slice(0, holders), keys, ...(input.remaining > 0 && { heldUpTo: readStamp(input) }) };
  }

  #readActor(input: ByteReader): ActorIndex {
    return this.#actors.read(input, input.u8());
  }

  #writeActor(out: ByteWriter, actor: ActorIndex): void {
    const name = this.#actors.encode(actor);
    out.u8(name.length);
    out.raw(name);
  }
}

function flagsOf({ stamp, expiryStamp, absentAtMs, fields }: SeenVersion): number {
  if (fields !== undefined) return FIELDS;
  if (absentAtMs === 0) return TOMBSTONE;
  return absentAtMs === Number.POSITIVE_INFINITY && expiryStamp === stamp ? 0 : EXPIRY;
}

function writeStamps(out: ByteWriter, version: SeenVersion): void {
  out.f64(version.stamp);
  if (version.fields !== undefined) return writeFields(out, version.fields);
  if (flagsOf(version) !== EXPIRY) return;
  out.f64(version.expiryStamp);
  out.f64(version.absentAtMs === Number.POSITIVE_INFINITY ? NEVER : version.absentAtMs);
}

function readStamps(input: ByteReader, flags: number, actor: ActorIndex): SeenVersion {
  const stamp = readStamp(input);
  if ((flags & FIELDS) === FIELDS)
    return { stamp, actor, expiryStamp: stamp, absentAtMs: Number.POSITIVE_INFINITY, fields: readFields(input) };
  if ((flags & EXPIRY) === 0)
    return { stamp, actor, expiryStamp: stamp, absentAtMs: (flags & TOMBSTONE) === 0 ? Number.POSITIVE_INFINITY : 0 };
  const expiryStamp = readStamp(input);
  return { stamp, actor, expiryStamp, absentAtMs: readNatural(input, 'a time') || Number.POSITIVE_INFINITY };
}

function writeFields(out: ByteWriter, { digest, isShared }: SeenFields): void {
  out.u8(isShared ? 1 : 0);
  out.u8(digest === undefined ? 0 : 1);
  for (const word of digest ?? []) out.u32(word);
}

function readFields(input: ByteReader): SeenFields {
  const isShared = input.u8() === 1;
  return { isShared, digest: input.u8() === 0 ? undefined : [input.u32(), input.u32()] };
}
