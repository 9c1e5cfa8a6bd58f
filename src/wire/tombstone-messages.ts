import type { KnownVersion } from '../store/versions.ts';
import { readSlot } from './checked-reads.ts';
import { checked, type Field, f64, list, natural, rest, stamp, struct, u8, u32, type ValueOf, word } from './fields.ts';
import { layout } from './layout.ts';
import { MessageType } from './message-type.ts';

/** A stamp, or +Infinity. */
const lowWatermark = checked(f64, value =>
  value === Number.POSITIVE_INFINITY || (Number.isSafeInteger(value) && value >= 0)
    ? undefined
    : `${value} is no low watermark`,
);

/**
 * Asks a member to answer behind everything that it has sent to this node (`delivery-barrier.ts`). The asking node will
 * collect tombstones up to `upTo`.
 */
export const BarrierRequest = layout(MessageType.barrier, struct({ id: natural, epoch: u32, upTo: stamp }));
export type BarrierRequest = ValueOf<typeof BarrierRequest>;

/**
 * The answer, sent in order. `lowWatermark` is the least stamp of any record that the member may still send and that is
 * not in its store; +Infinity when there is none.
 */
export const BarrierReply = layout(MessageType.barrierReply, struct({ id: natural, lowWatermark }));
export type BarrierReply = ValueOf<typeof BarrierReply>;

/** A tombstone: the version, and the hash of its key. */
export interface TombstoneEntry extends KnownVersion {
  readonly slot: number;
  readonly hash: number;
}

const entry: Field<TombstoneEntry> = {
  write({ out, records }, tombstone) {
    out.u16(tombstone.slot);
    out.u32(tombstone.hash);
    records.writeDots(out, tombstone);
  },
  read: (input, records) => ({ slot: readSlot(input), hash: input.u32(), ...records.readVersion(input) }),
};

/**
 * The steps of collecting tombstones (`tombstone-collector.ts`).
 *
 * - `propose`: which of these exact versions do you hold as tombstones?
 * - `settle`: run a delivery barrier and report its low watermark.
 * - `remove`: remove the tombstones whose stamps are below `lowWatermark`.
 */
const step = word(['propose', 'settle', 'remove']);
export type CollectStep = ValueOf<typeof step>;

/** Collector to replica. Each step carries all that it needs, so a replica keeps no state between steps. */
export const CollectRequest = layout(
  MessageType.collect,
  struct({ id: natural, epoch: u32, db: u8, step, lowWatermark, entries: list(u32, entry) }),
);
export type CollectRequest = ValueOf<typeof CollectRequest>;

/** `lowWatermark` answers `settle`. `held` answers `propose`: one byte for each entry, 1 where the replica holds it. */
export const CollectReply = layout(MessageType.collectReply, struct({ id: natural, step, lowWatermark, held: rest }));
export type CollectReply = ValueOf<typeof CollectReply>;

/** Answers a tombstone that this replica has already collected: the receiver may remove its copy, too. */
export const Collected = layout(MessageType.collected, struct({ epoch: u32, db: u8, entry }));
export type Collected = ValueOf<typeof Collected>;
