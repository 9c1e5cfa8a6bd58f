/**
 * A timestamp in the WAL says that the changes before it were made by that time, and form a state that a crash could
 * have left. It is the deletion of a reserved key, so only an archive notices it. Its value is
 *
 *     Unix milliseconds (6 bytes) · `Interruption.unknownMs` (6) · `Interruption.isRestart` (1)
 *
 * without the last two if there was no interruption, and up to schema 7.
 */
import { RESERVED_FIRST_BYTE } from '../../../lib/ports/disk.ts';
import type { BlockReader } from '../batch-block.ts';
import type { BatchWriter } from '../batch-writer.ts';

const KEY = Uint8Array.of(RESERVED_FIRST_BYTE);
const MS_BYTES = 6;

/** In place of a time: the node has begun to make changes without knowing it. It may never get to say for how long. */
export const UNKNOWN_TIME = 0;

/** Why the state of the previous timestamp is not known to have lasted until this one. */
export interface Interruption {
  /** For this long before the timestamp, the node did not know the time. */
  readonly unknownMs: number;
  /** Whether the node was down before that. */
  readonly isRestart: boolean;
}

export function addTimestamp(batch: Pick<BatchWriter, 'add'>, ms: number, interruption?: Interruption): void {
  const value = Buffer.allocUnsafe(interruption === undefined ? MS_BYTES : 2 * MS_BYTES + 1);
  value.writeUIntBE(ms, 0, MS_BYTES);
  if (interruption !== undefined) {
    value.writeUIntBE(interruption.unknownMs, MS_BYTES, MS_BYTES);
    value[2 * MS_BYTES] = Number(interruption.isRestart);
  }
  batch.add('delete', KEY, value);
}

/** Undefined if the entry is no timestamp. */
export function timestampOf(entry: BlockReader): number | undefined {
  return entry.compareKey(KEY) === 0 ? entry.bytes.readUIntBE(entry.valueAt, MS_BYTES) : undefined;
}

export function interruptionBefore({ bytes, valueAt, end }: BlockReader): Interruption | undefined {
  if (end - valueAt === MS_BYTES) return undefined;
  return { unknownMs: bytes.readUIntBE(valueAt + MS_BYTES, MS_BYTES), isRestart: bytes[valueAt + 2 * MS_BYTES] === 1 };
}
