import { AUX, CHECKSUM_BYTES } from './file-items.ts';
import { RdbFormatError } from './rdb-error.ts';
import { RdbInput } from './rdb-input.ts';

/** If Redis cannot load a file, its last item is this auxiliary field, with one line for each reason. */
export const WARNINGS_FIELD = 'coterie-warnings';

/** The field begins within this many bytes of the end. */
export const WARNINGS_TAIL_BYTES = 128 << 10;

const PREFIX = Buffer.concat([Buffer.of(AUX, WARNINGS_FIELD.length), Buffer.from(WARNINGS_FIELD)]);

/** Finds the warnings in the last bytes of a file, without reading its keys. */
export function warningsIn(tail: Buffer): readonly string[] {
  const at = tail.lastIndexOf(PREFIX);
  if (at < 0) return [];
  const input = new RdbInput(tail.subarray(at + PREFIX.length));
  try {
    const lines = input.string().toString().split('\n');
    return input.remaining === 1 + CHECKSUM_BYTES ? lines : [];
  } catch (error) {
    // The prefix was part of a value.
    if (error instanceof RdbFormatError) return [];
    throw error;
  }
}
