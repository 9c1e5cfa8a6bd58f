/**
 * How release 0.8.0 encodes sessions, in its tokens and during a rolling upgrade. It names the *version* of a key, or a
 * *holder*: a process that must be read. Both become the holdings of that process.
 */
import type { ActorIndex } from '../../cluster/clocks/actors.ts';
import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import { readStamp } from '../../engine-host/wire/checked-reads.ts';
import type { RecordCodec } from '../../engine-host/wire/record-codec.ts';
import { type ByteReader, MalformedMessageError } from '../../lib/byte-reader.ts';
import { ByteWriter } from '../../lib/byte-writer.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import { EVERY_SLOT, type SlotVector, type VectorEntry } from '../../storage/records/slot-vector.ts';
import type { VectorOfSlot } from './session-messages.ts';

/** The flags of a version, above a slot. Both are set for a collection; without any lower bit, they mean no version. */
const [EXPIRY, FIELDS] = [0x8000, 0xc000];
const STAMP_BYTES = 8;

/** Writes the version of a collection whose digest no replica has, so that its readers query the latest actor. */
export function writeVersion(out: ByteWriter, records: RecordCodec, vector: SlotVector): void {
  const entry = vector.toSorted((a, b) => a.stamp - b.stamp).at(-1);
  if (entry === undefined) return out.u16(FIELDS);
  out.u16(FIELDS | 1);
  records.writeDot(out, entry.actor, entry.stamp);
  out.raw(Uint8Array.of(0, 1, 0, 0, 0, 0, 0, 0, 0, 0));
}

export function readVersion(input: ByteReader, { actors }: RecordCodec): SlotVector {
  const flags = input.u16();
  return flags === FIELDS ? [] : [readStamps(input, flags, actors.read(input, input.u8()))];
}

function readStamps(input: ByteReader, flags: number, actor: ActorIndex): VectorEntry {
  let stamp = readStamp(input);
  if ((flags & FIELDS) === FIELDS) {
    input.u8();
    if (input.u8() !== 0) input.discard(STAMP_BYTES);
  } else if (flags & EXPIRY) {
    stamp = readStamp(input);
    input.discard(STAMP_BYTES);
  }
  return { kind: 'holdings', actor, stamp };
}

/** What precedes a forwarded operation. */
export function writeRequirement(out: ByteWriter, records: RecordCodec, afterStamp: Stamp, vector: SlotVector): void {
  const holders = holdersIn(vector);
  out.f64(afterStamp);
  out.u8(holders.length);
  writeActors(out, records, holders);
  writeVersion(out, records, []);
}

export function readRequirement(input: ByteReader, records: RecordCodec): [afterStamp: Stamp, SlotVector] {
  const stamp = readStamp(input);
  const holders = readActors(input, records, input.u8());
  return [
    stamp,
    [...holders.map(actor => ({ kind: 'holdings', actor, stamp }) as const), ...readVersion(input, records)],
  ];
}

/** A token that names only holders. */
export function encodeToken(records: RecordCodec, upTo: Stamp, vector: SlotVector): Uint8Array {
  const [out, holders] = [new ByteWriter(256), holdersIn(vector)];
  out.u8(holders.length);
  out.u16(holders.length);
  writeActors(out, records, holders);
  out.f64(upTo);
  return out.view();
}

/** @param nowStamp for the holders of a token that does not say what they held. */
export function decodeToken(input: ByteReader, records: RecordCodec, nowStamp: Stamp): readonly VectorOfSlot[] {
  const holders = input.u8();
  const actors = readActors(input, records, input.u16());
  const slots: VectorOfSlot[] = [];
  while (input.remaining > STAMP_BYTES) {
    const [flags, _hash, actor] = [input.u16(), input.u32(), actors[input.u16()]];
    if (actor === undefined) throw new MalformedMessageError('Cannot read a version: its actor is missing');
    slots.push({ slot: flags % SLOT_COUNT, vector: [readStamps(input, flags, actor)] });
  }
  const stamp = input.remaining > 0 ? readStamp(input) : nowStamp;
  const vector = actors.slice(0, holders).map(actor => ({ kind: 'holdings', actor, stamp }) as const);
  return [...slots, { slot: EVERY_SLOT, vector }];
}

function holdersIn(vector: SlotVector): readonly ActorIndex[] {
  return [...new Set(vector.filter(({ kind }) => kind !== 'lag').map(({ actor }) => actor))].slice(-16);
}

function writeActors(out: ByteWriter, { actors }: RecordCodec, list: readonly ActorIndex[]): void {
  for (const name of list.map(actor => actors.encode(actor))) {
    out.u8(name.length);
    out.raw(name);
  }
}

function readActors(input: ByteReader, { actors }: RecordCodec, length: number): readonly ActorIndex[] {
  return Array.from({ length }, () => actors.read(input, input.u8()));
}
