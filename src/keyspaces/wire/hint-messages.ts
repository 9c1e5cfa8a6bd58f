import type { StoredRecord } from '../../storage/records/record.ts';
import { bytes, type Field, natural, struct, u8, u32, type ValueOf } from './fields.ts';
import { layout } from './layout.ts';
import { BODY_THRESHOLD_BYTES, MessageType } from './message-type.ts';

/** A record whose value is the rest of the message. */
const record: Field<StoredRecord> = {
  write(draft, stored) {
    const { value } = stored;
    draft.records.writeVersion(draft.out, stored);
    if (value === undefined) return;
    if (value.length >= BODY_THRESHOLD_BYTES) draft.body = value;
    else draft.out.raw(value);
  },
  read: (input, records) => records.readToEnd(input),
};

/** Hinted handoff of a record to a replica that missed it. The response is `Hinted`. */
export const HintHandoff = layout(MessageType.hint, struct({ id: natural, epoch: u32, db: u8, key: bytes, record }));
export type HintHandoff = ValueOf<typeof HintHandoff>;

/** Acknowledges that this node holds the record that was sent under this id, or a newer one. */
export const Hinted = layout(MessageType.hinted, natural);

/**
 * Requests that a fallback replica hold a record until `replicas` have it: bit i is writer i of the key's slot
 * (`Placement.writersOf`). The response is `replicated`.
 */
export const FallbackRequest = layout(
  MessageType.fallback,
  struct({ id: natural, replicas: u32, epoch: u32, db: u8, key: bytes, record }),
);
export type FallbackRequest = ValueOf<typeof FallbackRequest>;
