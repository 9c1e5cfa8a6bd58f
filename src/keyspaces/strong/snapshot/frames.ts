import type { GatherWriter } from '../../../lib/gather-writer.ts';

/*
 *     snapshot  frames, each prefixed with its length u32: the header, then frames of slots and pages in any order
 *     header    from log version 2 on: 1 − log version f64 · time offset f64 · digest u32 · libraries u32, each as
 *               `writeLibrary`; from log version 3 on: the datasets, as `writePlacements`; always: version f64 ·
 *               time f64 · the scripts, each as `writeScript`
 *     slot      slot u16 · last removal f64, then each key: key · type u8 (from log version 2 on) · version f64 ·
 *               expiry f64 · value
 *     pages     0xffff u16, then each page of a large collection: its number u32 · content
 *     dataset   0xfffe u16 · the dataset to which the following frames belong, as `writePosition`; at first 0
 */

/** Pseudo slots that mark the other kinds of frames. */
export const PAGES = 0xffff;
export const DATASET = 0xfffe;

/** A frame in parts, some of which are large values by reference. Empty if there is nothing to send. */
export type Frame = readonly Uint8Array[];

/** Takes the writer's content, and prefixes it with its length. */
export function framed(out: GatherWriter): Frame {
  const length = Buffer.allocUnsafe(4);
  length.writeUInt32BE(out.totalLength);
  return [length, ...out.takeParts()];
}
