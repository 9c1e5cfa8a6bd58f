import {
  bytes,
  checked,
  digest,
  list,
  natural,
  struct,
  u8,
  u16,
  u32,
  type ValueOf,
} from '../../engine-host/wire/fields.ts';
import { MessageType } from '../../engine-host/wire/message-type.ts';
import { layout } from './layout.ts';

/**
 * Queries a replica for the fields of a collection that differ from the sender's. Fields are hashed into buckets, and
 * `digests` has the sender's digest of each bucket.
 */
export const CompareFields = layout(
  MessageType.compareFields,
  struct({
    id: natural,
    epoch: u32,
    db: u8,
    key: bytes,
    digests: checked(list(u16, digest), ({ length }) => (length === 0 ? 'it has no bucket' : undefined)),
  }),
);
export type CompareFields = ValueOf<typeof CompareFields>;

/** The buckets that differ, and the replica's live fields in them, each with the digest of its version. */
export const DifferingFields = layout(
  MessageType.differingFields,
  struct({ id: natural, buckets: list(u16, u16), fields: list(u32, struct({ name: bytes, digest })) }),
);
export type DifferingFields = ValueOf<typeof DifferingFields>;

/** A range of hashes is compared in this many equal parts. */
export const RANGE_PARTS = 256;

/** Like `CompareFields`, with the digests of the key's slot in ranges of 2^`bits` hashes. */
export const CompareRanges = layout(
  MessageType.compareRanges,
  checked(
    struct({
      id: natural,
      epoch: u32,
      db: u8,
      key: bytes,
      bits: u8,
      ranges: list(u8, struct({ fromHash: u32, digests: list(u16, digest) })),
    }),
    ({ bits, ranges }) =>
      (bits === 32 || bits === 24) && ranges.every(({ fromHash }) => fromHash % 2 ** bits === 0)
        ? undefined
        : 'it has a range that is no part of the tree',
  ),
);
export type CompareRanges = ValueOf<typeof CompareRanges>;

/**
 * For the first `compared` ranges. With 32 bits: the first hash of each part that differs. With 24: the replica's records
 * of the key in those parts.
 */
export const DifferingRanges = layout(
  MessageType.differingRanges,
  struct({ id: natural, compared: u8, differing: list(u16, u32), fields: list(u32, struct({ name: bytes, digest })) }),
);
export type DifferingRanges = ValueOf<typeof DifferingRanges>;
