/**
 * A timestamp in the WAL says that the changes before it were made by that time, and form a state that a crash could
 * have left. It is the deletion of a reserved key, with Unix milliseconds as its value, so only an archive notices it.
 */
import { RESERVED_FIRST_BYTE } from '../../../lib/ports/disk.ts';
import type { BlockReader } from '../batch-block.ts';
import type { BatchWriter } from '../batch-writer.ts';

const KEY = Uint8Array.of(RESERVED_FIRST_BYTE);
const VALUE_BYTES = 6;

export function addTimestamp(batch: BatchWriter, ms: number): void {
  const value = Buffer.allocUnsafe(VALUE_BYTES);
  value.writeUIntBE(ms, 0, VALUE_BYTES);
  batch.add('delete', KEY, value);
}

/** Undefined if the entry is no timestamp. */
export function timestampOf(entry: BlockReader): number | undefined {
  return entry.compareKey(KEY) === 0 ? entry.bytes.readUIntBE(entry.valueAt, VALUE_BYTES) : undefined;
}
