import { type BlockReader, endOfEntry } from '../batch-block.ts';
import { INDEX_KEY_BYTES } from './sstable.ts';

/**
 * Finds the usable entries of a block whose checksum is wrong. A damaged one is marked as such, and kept if its key is
 * in order, so that it hides older versions. After two in a row, the lengths cannot be trusted.
 *
 * @param previousKey the index key of the previous block.
 * @param lastKey that of this block.
 * @returns their offsets, in order.
 */
export function salvage(entry: BlockReader, previousKey: Uint8Array, lastKey: Uint8Array): number[] {
  const { bytes } = entry;
  const usable: number[] = [];
  let damaged: { readonly at: number; readonly key: Buffer } | undefined;
  const keepDamagedIf = (precedesNext: (key: Buffer) => boolean): void => {
    if (damaged === undefined || !precedesNext(damaged.key)) return;
    if (damaged.key.subarray(0, INDEX_KEY_BYTES).compare(previousKey) > 0) usable.push(damaged.at);
  };
  for (let at = 0, end = endOfEntry(bytes, 0); end !== undefined && end <= bytes.length; ) {
    entry.seek(at);
    if (entry.isIntact) {
      keepDamagedIf(key => key.compare(entry.key) < 0);
      usable.push(at);
      [previousKey, damaged] = [entry.key, undefined];
    } else {
      if (damaged !== undefined) break;
      entry.markDamaged();
      damaged = { at, key: entry.key };
    }
    [at, end] = [end, endOfEntry(bytes, end)];
  }
  keepDamagedIf(key => key.equals(lastKey));
  return usable;
}
