import { bytes, checked, digest, list, natural, struct, u8, u16, u32, type ValueOf } from './fields.ts';
import { layout } from './layout.ts';
import { MessageType } from './message-type.ts';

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
