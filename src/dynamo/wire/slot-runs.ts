import type { Field } from '../../engine-host/wire/fields.ts';
import { type ByteReader, MalformedMessageError } from '../../lib/byte-reader.ts';
import type { ByteWriter } from '../../lib/byte-writer.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';

/** A byte for each slot, 0 or 1. The slots with a 1 are sent. */
export const slotMarks: Field<Uint8Array> = {
  write: ({ out }, marks) => writeSlotRuns(out, slot => marks[slot] === 1),
  read(input) {
    const marks = new Uint8Array(SLOT_COUNT);
    readSlotRuns(input, slot => {
      marks[slot] = 1;
    });
    return marks;
  },
};

/** Writes the slots for which `isIn` holds, as runs: first slot u16, number of slots u16, then a field for each slot. */
export function writeSlotRuns(out: ByteWriter, isIn: (slot: number) => boolean, field?: (slot: number) => void): void {
  const runs: [number, number][] = [];
  for (let slot = 0; slot < SLOT_COUNT; slot++) {
    if (!isIn(slot)) continue;
    const last = runs.at(-1);
    if (last?.[1] === slot) last[1] = slot + 1;
    else runs.push([slot, slot + 1]);
  }
  out.u16(runs.length);
  for (const [first, end] of runs) {
    out.u16(first);
    out.u16(end - first);
    if (field !== undefined) for (let slot = first; slot < end; slot++) field(slot);
  }
}

/** Runs must ascend without overlap, so a short message cannot cause more work than one pass over all slots. */
export function readSlotRuns(input: ByteReader, take: (slot: number) => void): void {
  let from = 0;
  for (let left = input.u16(); left > 0; left--) {
    const first = input.u16();
    const end = first + input.u16();
    if (first < from || end === first || end > SLOT_COUNT)
      throw new MalformedMessageError(`Cannot read a run of slots: [${first}, ${end}) after slot ${from}`);
    for (let slot = first; slot < end; slot++) take(slot);
    from = end;
  }
}
