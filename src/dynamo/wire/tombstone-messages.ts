import { readSlot } from '../../engine-host/wire/checked-reads.ts';
import {
  checked,
  type Field,
  f64,
  list,
  natural,
  rest,
  stamp,
  struct,
  u8,
  u32,
  type ValueOf,
  word,
} from '../../engine-host/wire/fields.ts';
import { MessageType } from '../../engine-host/wire/message-type.ts';
import type { KnownVersion } from '../../storage/records/versions.ts';
import { layout } from './layout.ts';

/** A timestamp, or +Infinity. */
const lowWatermark = checked(f64, value =>
  value === Number.POSITIVE_INFINITY || (Number.isSafeInteger(value) && value >= 0)
    ? undefined
    : `${value} is not a low watermark`,
);

/**
 * Requests a response that is ordered after everything the member has sent to this node (`delivery-barrier.ts`). The
 * sender will collect tombstones up to `upTo`.
 */
export const BarrierRequest = layout(MessageType.barrier, struct({ id: natural, epoch: u32, upTo: stamp }));
export type BarrierRequest = ValueOf<typeof BarrierRequest>;

/**
 * Sent in order. `lowWatermark` is the lowest timestamp of any record that the member may still send and that is not in
 * its store; +Infinity if there is none.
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
 * The steps of tombstone garbage collection (`tombstone-collector.ts`).
 *
 * - `propose`: report which of these exact versions are held as tombstones.
 * - `barrier`: run a delivery barrier and report its low watermark.
 * - `remove`: remove the tombstones whose timestamps are below `lowWatermark`.
 */
const step = word(['propose', 'barrier', 'remove']);
export type CollectStep = ValueOf<typeof step>;

/** Collector to replica. Each step carries all that it needs, so a replica keeps no state between steps. */
export const CollectRequest = layout(
  MessageType.collect,
  struct({ id: natural, epoch: u32, db: u8, step, lowWatermark, entries: list(u32, entry) }),
);
export type CollectRequest = ValueOf<typeof CollectRequest>;

/**
 * `lowWatermark` is the result of `barrier`, and `held` that of `propose`: one byte per entry, 1 if the replica holds
 * it.
 */
export const CollectReply = layout(MessageType.collectReply, struct({ id: natural, step, lowWatermark, held: rest }));
export type CollectReply = ValueOf<typeof CollectReply>;

/** The response to a tombstone that this replica has already collected: the receiver may remove its copy too. */
export const Collected = layout(MessageType.collected, struct({ epoch: u32, db: u8, entry }));
export type Collected = ValueOf<typeof Collected>;
