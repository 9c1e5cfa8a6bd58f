import type { ActorIndex } from '../../cluster/clocks/actors.ts';
import type { ByteRange } from '../../lib/byte-range.ts';
import { NO_BYTES } from '../../lib/own-bytes.ts';
import { type BlockRef, NO_BLOCK } from '../allocator/slab-page.ts';
import { NEVER } from '../records/record.ts';
import { NO_CELL } from './slot-table.ts';

/** The result of `RecordStore.seek`: a key's position, and the header of its record. The range is the record's value. */
export class RecordCursor implements ByteRange {
  key: Uint8Array | undefined = undefined;
  slot = 0;
  hash = 0;
  /** Whether the store has changed since the following fields were read. */
  isStale = true;
  cell = NO_CELL;
  /** 0 if the key has no record. The following fields are then meaningless. */
  ref: BlockRef = NO_BLOCK;
  actor: ActorIndex = 0;
  expiryAtMs: number = NEVER;
  bytes = NO_BYTES;
  start = 0;
  end = 0;
}
