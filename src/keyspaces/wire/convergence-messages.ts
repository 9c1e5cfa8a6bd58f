import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import { type Field, last, natural, struct, u8, u32, type ValueOf } from './fields.ts';
import { layout } from './layout.ts';
import { MessageType } from './message-type.ts';
import { readSlotRuns, slotMarks, writeSlotRuns } from './slot-runs.ts';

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
