import { readSlot } from '../../engine-host/wire/checked-reads.ts';
import {
  boolean,
  checked,
  concat,
  digest,
  type Field,
  last,
  list,
  natural,
  slot,
  struct,
  u8,
  u16,
  u32,
  type ValueOf,
} from '../../engine-host/wire/fields.ts';
import { MessageType } from '../../engine-host/wire/message-type.ts';
import { MalformedMessageError } from '../../lib/byte-reader.ts';
import { SLOT_COUNT, slotOf } from '../../protocol/redis/slots.ts';
import { type Digest, EMPTY_DIGEST } from '../../storage/merkle/contribution.ts';
import type { StoredRecord } from '../../storage/records/record.ts';
import type { KnownVersion } from '../../storage/records/versions.ts';
import { layout } from './layout.ts';
import { CHILDREN, isBlock } from './merkle-tree.ts';
import { type MarkReport, markReport } from './session-messages.ts';
import { readSlotRuns, slotMarks, writeSlotRuns } from './slot-runs.ts';

/** The header of every anti-entropy message. Rounds are numbered by the node that opens them. */
const head = { round: natural, db: u8 };

/** Ascending slots. An empty list decodes as undefined. */
const offeredSlots: Field<Uint16Array | undefined> = {
  write({ out }, slots) {
    out.u16(slots?.length ?? 0);
    for (const each of slots ?? []) out.u16(each);
  },
  read(input) {
    const slots = Uint16Array.from({ length: input.u16() }, () => readSlot(input));
    if (slots.some((each, i) => i > 0 && each <= slots[i - 1]!))
      throw new MalformedMessageError('Cannot read offered slots: they do not ascend');
    return slots.length === 0 ? undefined : slots;
  },
};

/** Opens an anti-entropy round with the Merkle root: the digest over all slots that both replicas hold. */
export const SyncOpen = layout(
  MessageType.syncOpen,
  struct({
    ...head,
    epoch: u32,
    root: digest,
    /**
     * The maximum number of owners per slot, by the sender's settings. With the epoch it determines the shared slots.
     */
    owners: u16,
    /**
     * Set when the sender no longer owns these slots and offers the records that it still holds: the round compares them
     * instead of the shared slots.
     */
    offered: offeredSlots,
  }),
);
export type SyncOpen = ValueOf<typeof SyncOpen>;

const rootFlags: Field<Readonly<Record<'equal' | 'rebuilding' | 'transferring', boolean>>> = {
  write: ({ out }, { equal, rebuilding, transferring }) =>
    out.u8((equal ? 1 : 0) | (rebuilding ? 2 : 0) | (transferring ? 4 : 0)),
  read(input) {
    const flags = input.u8();
    return { equal: (flags & 1) !== 0, rebuilding: (flags & 2) !== 0, transferring: (flags & 4) !== 0 };
  },
};

/** Release 0.8.0 neither sends nor reads it. */
const report: Field<MarkReport | undefined> = {
  write: (draft, value) => value && markReport.write(draft, value),
  read: (input, records) => (input.remaining === 0 ? undefined : markReport.read(input, records)),
};

/**
 * The response to `SyncOpen`: whether the receiver's digest is `equal`, whether it is `rebuilding` slots of this
 * keyspace, and whether it is `transferring`, which means that it has slots to take over.
 */
export const SyncRoot = layout(MessageType.syncRoot, concat(concat(struct(head), rootFlags), struct({ report })));
export type SyncRoot = ValueOf<typeof SyncRoot>;

/** One digest for each child. A mask marks the children that hold records, and only their digests follow. */
const childDigests: Field<readonly Digest[]> = {
  write(draft, digests) {
    draft.out.u16(digests.reduce((mask, each, i) => (isEmpty(each) ? mask : mask | (1 << i)), 0));
    for (const each of digests) if (!isEmpty(each)) digest.write(draft, each);
  },
  read(input, records) {
    const mask = input.u16();
    const digests: Digest[] = [];
    for (let i = 0; i < CHILDREN; i++) digests.push(mask & (1 << i) ? digest.read(input, records) : EMPTY_DIGEST);
    return digests;
  },
};

const block = checked(struct({ start: natural, bits: u8 }), value =>
  isBlock(value) ? undefined : `there is no block of ${value.bits} bits at ${value.start}`,
);
const comparedBlock = struct({ block, digests: childDigests });
export type ComparedBlock = ValueOf<typeof comparedBlock>;

/** Sends the digests of the children of blocks that differ. `sequence` numbers the comparisons of a round. */
export const SyncCompare = layout(
  MessageType.syncCompare,
  struct({ ...head, epoch: u32, sequence: u32, blocks: list(u16, comparedBlock) }),
);
export type SyncCompare = ValueOf<typeof SyncCompare>;

/** The response to `SyncCompare`: for each block the children that differ, child i as bit i. */
export const SyncDiffering = layout(
  MessageType.syncDiffering,
  struct({ ...head, sequence: u32, children: list(u16, u16) }),
);
export type SyncDiffering = ValueOf<typeof SyncDiffering>;

export interface PageEntry extends KnownVersion {
  readonly hash: number;
}

const pageEntry: Field<PageEntry> = {
  write({ out, records }, entry) {
    out.u32(entry.hash);
    records.writeDots(out, entry);
  },
  read: (input, records) => ({ hash: input.u32(), ...records.readVersion(input) }),
};

/** Describes the records of one replica in a hash range of a slot: key hashes, and the dots that identify versions. */
export const SyncPage = layout(
  MessageType.syncPage,
  struct({
    ...head,
    epoch: u32,
    slot,
    /** The range [fromHash, toHash], both included. */
    fromHash: u32,
    toHash: u32,
    /** Whether the sender wants no records back, only the hashes that the receiver lacks. */
    isOffer: boolean,
    entries: list(u32, pageEntry),
  }),
);
export type SyncPage = ValueOf<typeof SyncPage>;

export interface KeyedRecord {
  readonly key: Uint8Array;
  readonly record: StoredRecord;
}

/** The value of the last record is sent by reference, so the caller puts a large record last. */
const keyedRecords: Field<readonly KeyedRecord[]> = {
  write(draft, keyed) {
    const { out, records } = draft;
    out.u32(keyed.length);
    for (const { key, record } of keyed) {
      out.bytes(key);
      records.writeVersion(out, record);
      out.u32(record.value?.length ?? 0);
      if (record === keyed.at(-1)!.record) draft.body = record.value;
      else if (record.value !== undefined) out.raw(record.value);
    }
  },
  read(input, records) {
    const keyed: KeyedRecord[] = [];
    for (let left = input.u32(); left > 0; left--)
      keyed.push({ key: input.bytes(), record: records.readPrefixed(input) });
    return keyed;
  },
};

const pageReply = struct({
  ...head,
  slot,
  /** The first hash of the requested page. */
  fromHash: u32,
  /** Where the next page starts: the first hash that this reply does not cover, 2^32 at the end of the slot. */
  nextHash: natural,
  /** Hashes under which the sender of the page has a version that the receiver lacks. */
  wanted: list(u32, u32),
  records: last(keyedRecords),
});

/**
 * The response to `SyncPage`: all records that the receiver holds in the range and the sender lacks. They travel in one
 * message, so that they arrive together or not at all.
 */
export const SyncPageReply = layout(MessageType.syncPageReply, checked(pageReply, faultOfPage));
export type SyncPageReply = ValueOf<typeof pageReply>;

function faultOfPage({ slot, fromHash, nextHash, records }: SyncPageReply): string | undefined {
  if (nextHash <= fromHash || nextHash > 2 ** 32) return `a page continues at hash ${nextHash}, not after ${fromHash}`;
  return records.every(({ key }) => slotOf(key) === slot) ? undefined : `a key of a page is not in slot ${slot}`;
}

function isEmpty([low, high]: Digest): boolean {
  return low === 0 && high === 0;
}

/** Two words for each slot, at index 2 × slot. Only the slots that hold records are sent. */
const slotDigests: Field<Uint32Array> = {
  write: ({ out }, words) =>
    writeSlotRuns(
      out,
      slot => words[2 * slot] !== 0 || words[2 * slot + 1] !== 0,
      slot => {
        out.u32(words[2 * slot]!);
        out.u32(words[2 * slot + 1]!);
      },
    ),
  read(input) {
    const words = new Uint32Array(2 * SLOT_COUNT);
    readSlotRuns(input, slot => {
      words[2 * slot] = input.u32();
      words[2 * slot + 1] = input.u32();
    });
    return words;
  },
};

/** Requests the digests of all slots in one keyspace. */
export const ConvergenceRequest = layout(MessageType.convergence, struct({ id: natural, epoch: u32, db: u8 }));
export type ConvergenceRequest = ValueOf<typeof ConvergenceRequest>;

/** The digests of the records that the node holds, and the slots that it is rebuilding. */
export const ConvergenceReply = layout(
  MessageType.convergenceReply,
  struct({ id: natural, words: slotDigests, rebuilding: last(slotMarks) }),
);
export type ConvergenceReply = ValueOf<typeof ConvergenceReply>;
