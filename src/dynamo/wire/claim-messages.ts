import { boolean, type Field, natural, struct, u32, type ValueOf } from '../../engine-host/wire/fields.ts';
import { MessageType } from '../../engine-host/wire/message-type.ts';
import { layout } from './layout.ts';

/** The last field of a message, which is omitted if it is 0. */
const optional: Field<number> = {
  write: (draft, value) => (value === 0 ? undefined : u32.write(draft, value)),
  read: (input, records) => (input.remaining === 0 ? 0 : u32.read(input, records)),
};

/** The state of the handshake by which two nodes agree which of them coordinates (`first-owners.ts`). */
export const Claim = layout(
  MessageType.claim,
  struct({
    epoch: u32,
    /** The number of the sender's claim, and whether it claims the slots of which it is the first owner, or none. */
    term: natural,
    isWilling: boolean,
    /** The receiver's latest term that the sender knows; 0 for none. The sender confirms it, unless it is bypassing. */
    seenTerm: natural,
    isBypassing: boolean,
    wantsReply: boolean,
    /** How much longer than usual the sender may be silent in this term without being bypassed. */
    pauseMs: optional,
  }),
);
export type Claim = ValueOf<typeof Claim>;

/** Tells a silent coordinator from a busy one. Unlike a claim, it overtakes large values. */
export const Heartbeat = layout(MessageType.heartbeat, struct({ isReply: boolean }));
export type Heartbeat = ValueOf<typeof Heartbeat>;
