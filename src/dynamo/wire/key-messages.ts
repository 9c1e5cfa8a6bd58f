import { readNatural } from '../../engine-host/wire/checked-reads.ts';
import {
  boolean,
  concat,
  dot,
  type Field,
  last,
  natural,
  stamp,
  struct,
  u8,
  u32,
  type ValueOf,
} from '../../engine-host/wire/fields.ts';
import { MessageType } from '../../engine-host/wire/message-type.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import { layout } from './layout.ts';
import { readSlotRuns, slotMarks, writeSlotRuns } from './slot-runs.ts';

/**
 * Requests the live keys of the slots that a member owns, starting at the scan position `from`
 * (`storage/operations/key-page.ts`). The member examines `limit` records.
 */
export const ListKeys = layout(
  MessageType.listKeys,
  struct({ id: natural, epoch: u32, db: u8, from: natural, limit: u32 }),
);
export type ListKeys = ValueOf<typeof ListKeys>;

/** Keys and their scan positions, ascending. */
const positionedKeys: Field<{ readonly keys: readonly Buffer[]; readonly positions: readonly number[] }> = {
  write({ out }, { keys, positions }) {
    out.u32(keys.length);
    for (const [i, key] of keys.entries()) {
      out.natural(positions[i]!);
      out.bytes(key);
    }
  },
  read(input) {
    const keys: Buffer[] = [];
    const positions: number[] = [];
    for (let left = input.u32(); left > 0; left--) {
      positions.push(readNatural(input, 'a scan position'));
      keys.push(input.bytes());
    }
    return { keys, positions };
  },
};

/**
 * All live keys up to the position `next`. The response `counts` towards R if the member has all data of these slots.
 */
export const ListedKeys = layout(
  MessageType.listedKeys,
  concat(struct({ id: natural, next: natural, counts: boolean }), positionedKeys),
);
export type ListedKeys = ValueOf<typeof ListedKeys>;

/** Requests a member's key count for each slot that it owns. */
export const CountKeys = layout(MessageType.countKeys, struct({ id: natural, epoch: u32, db: u8 }));
export type CountKeys = ValueOf<typeof CountKeys>;

export interface SlotCounts {
  /** By slot: two words of the digest of its records, and the number of keys. */
  readonly digests: Uint32Array;
  readonly keys: Uint32Array;
  /** By slot: 1 if the member lacks data of the slot, so that its response does not count towards R. */
  readonly incomplete: Uint8Array;
}

const slotCounts: Field<SlotCounts> = {
  write(draft, { digests, keys, incomplete }) {
    const { out } = draft;
    writeSlotRuns(
      out,
      slot => digests[2 * slot] !== 0 || digests[2 * slot + 1] !== 0,
      slot => {
        out.u32(digests[2 * slot]!);
        out.u32(digests[2 * slot + 1]!);
        out.u32(keys[slot]!);
      },
    );
    slotMarks.write(draft, incomplete);
  },
  read(input, records) {
    const { digests, keys } = emptyCounts();
    readSlotRuns(input, slot => {
      digests[2 * slot] = input.u32();
      digests[2 * slot + 1] = input.u32();
      keys[slot] = input.u32();
    });
    return { digests, keys, incomplete: slotMarks.read(input, records) };
  },
};

export const CountedKeys = layout(MessageType.countedKeys, concat(struct({ id: natural }), last(slotCounts)));
export type CountedKeys = ValueOf<typeof CountedKeys>;

/** Counts of a member that has no keys. */
export function emptyCounts(): SlotCounts {
  return {
    digests: new Uint32Array(2 * SLOT_COUNT),
    keys: new Uint32Array(SLOT_COUNT),
    incomplete: new Uint8Array(SLOT_COUNT),
  };
}

/** Requests a member's latest timestamp. A flush must be timestamped above all earlier writes. */
export const LatestStampRequest = layout(MessageType.latestStamp, struct({ id: natural, epoch: u32, db: u8 }));
export type LatestStampRequest = ValueOf<typeof LatestStampRequest>;

/** The response `counts` towards R if the member has all its data. */
export const LatestStampReply = layout(MessageType.latestStampReply, struct({ id: natural, stamp, counts: boolean }));
export type LatestStampReply = ValueOf<typeof LatestStampReply>;

/** Announces a flush of the keyspace. The sender sets `wantsAnswer` until the receiver has confirmed it. */
export const Flushed = layout(MessageType.flushed, struct({ db: u8, wantsAnswer: boolean, flush: dot }));
export type Flushed = ValueOf<typeof Flushed>;
