import { type BlockReader, endOfEntry } from '../batch-block.ts';
import { INDEX_KEY_BYTES } from './sstable.ts';

/**
 * Finds the usable entries of a block whose checksum is wrong. A damaged one is marked as such, and kept if its key is
 * in order, so that it hides older versions.
 *
 * @param previousKey the index key of the previous block.
 * @param lastKey that of this block.
 * @returns their offsets, in order.
 */
export function salvage(entry: BlockReader, previousKey: Uint8Array, lastKey: Uint8Array): number[] {
  const { bytes } = entry;
  const usable: number[] = [];
  /** Since the last intact entry. */
  const damaged: { readonly at: number; readonly key: Buffer }[] = [];
  const keepDamagedIf = (precedesNext: (key: Buffer) => boolean): void => {
    for (const { at, key } of damaged.splice(0)) {
      if (!precedesNext(key) || key.subarray(0, INDEX_KEY_BYTES).compare(previousKey) <= 0) continue;
      usable.push(at);
      previousKey = key;
    }
  };
  for (let at = 0; (endOfEntry(bytes, at) ?? Number.POSITIVE_INFINITY) <= bytes.length; at += entry.byteLength) {
    entry.seek(at);
    if (entry.isIntact) {
      keepDamagedIf(key => key.compare(entry.key) < 0);
      usable.push(at);
      previousKey = entry.key;
    } else {
      entry.markDamaged();
      damaged.push({ at, key: entry.key });
    }
  }
  keepDamagedIf(key => key.compare(lastKey) <= 0);
  return usable;
}
