import type { ActorIndex } from '../../cluster/clocks/actors.ts';
import type { Dot } from '../../cluster/clocks/vector-clock.ts';
import { encodeCauses, NO_CAUSES } from '../../engine-host/causes.ts';
import { readStamp, readWord } from '../../engine-host/wire/checked-reads.ts';
import {
  boolean,
  checked,
  dot,
  type Field,
  list,
  natural,
  stamp,
  struct,
  u8,
  u16,
  u32,
  type ValueOf,
  word,
} from '../../engine-host/wire/fields.ts';
import { MessageType } from '../../engine-host/wire/message-type.ts';
import type { RecordCodec } from '../../engine-host/wire/record-codec.ts';
import type { ByteReader } from '../../lib/byte-reader.ts';
import type { ByteWriter } from '../../lib/byte-writer.ts';
import {
  ENTRY_KINDS,
  EVERY_SLOT,
  NO_ENTRIES,
  type SlotVector,
  type VectorEntry,
} from '../../storage/records/slot-vector.ts';
import { type LayoutCodec, layout } from './layout.ts';

/** A count (u16), and for each entry its kind (u8) and a dot. */
export function writeVector(out: ByteWriter, records: RecordCodec, vector: SlotVector): void {
  out.u16(vector.length);
  for (const { kind, actor, stamp } of vector) {
    out.u8(ENTRY_KINDS.indexOf(kind));
    records.writeDot(out, actor, stamp);
  }
}

export function readVector(input: ByteReader, { actors }: RecordCodec): SlotVector {
  const count = input.u16();
  if (count === 0) return NO_ENTRIES;
  const vector: VectorEntry[] = [];
  while (vector.length < count) {
    const kind = readWord(input, ENTRY_KINDS, 'the kind of an entry');
    vector.push({ kind, actor: actors.read(input, input.u8()), stamp: readStamp(input) });
  }
  return vector;
}

const vector: Field<SlotVector> = {
  write: ({ out, records }, entries) => writeVector(out, records, entries),
  read: readVector,
};

const slotOrEvery = checked(u16, slot => (slot > EVERY_SLOT ? `there is no slot ${slot}` : undefined));
const slotVectors = list(u32, struct({ slot: slotOrEvery, vector }));
export type VectorOfSlot = ValueOf<typeof slotVectors>[number];

const actor: Field<ActorIndex> = {
  write: ({ out, records }, index) => records.writeActor(out, index),
  read: (input, { actors }) => actors.read(input, input.u8()),
};
const entriesOfActor = struct({
  actor,
  entries: list(u16, struct({ slot: slotOrEvery, kind: word(ENTRY_KINDS), stamp })),
});
const entriesByActor = list(u16, entriesOfActor);

/**
 * A keyspace's part of a session token, which names each actor once. It is read as one vector for each entry. A part of
 * release 0.8.0 begins with a lower number than this type.
 */
export const TokenPart = layout<readonly VectorOfSlot[]>(0xff, {
  write(draft, slots) {
    const all = slots.flatMap(({ slot, vector }) =>
      vector.map(({ kind, actor, stamp }) => ({ slot, kind, actor, stamp })),
    );
    const groups = [...Map.groupBy(all, ({ actor }) => actor)].map(([actor, entries]) => ({ actor, entries }));
    entriesByActor.write(draft, groups);
  },
  read: (input, records) =>
    entriesByActor
      .read(input, records)
      .flatMap(({ actor, entries }) =>
        entries.map(({ slot, kind, stamp }) => ({ slot, vector: [{ kind, actor, stamp }] })),
      ),
});

/** A keyspace's causes of a message have the layout of a token's part. */
export function encodeSlotCauses(codec: LayoutCodec, db: number, slots: readonly VectorOfSlot[]): Buffer {
  return slots.some(({ vector }) => vector.length > 0)
    ? encodeCauses(db, codec.encode(TokenPart, slots).head)
    : NO_CAUSES;
}

/**
 * - `proof`: which entries can the replica not prove to have?
 * - `wait`: which of those can it still get (`SlotVectors.awaitedOf`)?
 * - `merge`: the same, and it should merge from the owners that may have them.
 */
const purpose = word(['proof', 'merge', 'wait']);
export type QueryPurpose = ValueOf<typeof purpose>;

export const VectorQuery = layout(
  MessageType.vectorQuery,
  struct({ id: natural, db: u8, purpose, slots: slotVectors }),
);
export type VectorQuery = ValueOf<typeof VectorQuery>;

const coverage = struct({
  missing: vector,
  /** Whether one of those is of a process whose data may be lost. */
  mayBeLost: boolean,
  /** `complete`: an owner with all its data. `empty`: no owner, and without records of the slot. */
  state: word(['complete', 'incomplete', 'empty']),
});
export type Coverage = ValueOf<typeof coverage>;

/** `holder` is the responding process and its clock. */
export const VectorReply = layout(
  MessageType.vectorReply,
  struct({ id: natural, holder: dot, slots: list(u32, coverage) }),
);
export type VectorReply = ValueOf<typeof VectorReply>;

const name: Field<string> = { write: ({ out }, text) => out.text(text), read: input => input.text() };
const loss = struct({ node: name, from: stamp, to: stamp });
export type Loss = ValueOf<typeof loss>;

const optionalDot: Field<Dot | undefined> = {
  write: (draft, value) => list(u8, dot).write(draft, value === undefined ? [] : [value]),
  read: (input, records) => list(u8, dot).read(input, records)[0],
};

/**
 * What a replica tells a peer that opens a round (`SyncMarks`). `merged` is its own last mark of that peer. `isHeir` says
 * that it has all that still exists of its node's earlier processes.
 */
export const markReport = struct({
  mark: dot,
  merged: optionalDot,
  floor: stamp,
  losses: list(u8, loss),
  isHeir: boolean,
});
export type MarkReport = ValueOf<typeof markReport>;
