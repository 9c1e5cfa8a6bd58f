import { createReadStream } from 'node:fs';
import { open } from 'node:fs/promises';
import { Readable } from 'node:stream';
import { Failure } from '../../io/process/failure.ts';
import { CHECKSUM_BYTES } from '../../protocol/rdb/file-items.ts';

const BLOCK_BYTES = 64 << 10;

/** A file cannot be loaded from this offset on. */
export class DamagedFile extends Failure {
  readonly path: string;
  readonly offset: number;

  constructor(path: string, offset: number, message: string) {
    super(1, message);
    this.path = path;
    this.offset = offset;
  }

  static unreadable(path: string, offset: number, reason: string): DamagedFile {
    return new DamagedFile(path, offset, `${path} cannot be read from byte ${offset} on: ${reason}`);
  }
}

/**
 * The length of a file without the zeros that a power cut may leave at its end. In an RDB file they would pass for the
 * rest of a value. An intact one ends in no more zeros than a disabled checksum has.
 */
export async function lengthWithoutZeros(path: string): Promise<number> {
  const file = await open(path);
  try {
    const { size } = await file.stat();
    const block = Buffer.alloc(BLOCK_BYTES);
    for (let end = size; end > 0; end -= BLOCK_BYTES) {
      const start = Math.max(0, end - BLOCK_BYTES);
      const { bytesRead } = await file.read(block, 0, end - start, start);
      const length = start + 1 + block.subarray(0, bytesRead).findLastIndex(byte => byte !== 0);
      if (length > start) return size - length > CHECKSUM_BYTES ? length : size;
    }
    return 0;
  } finally {
    await file.close();
  }
}

/** The first `length` bytes of a file; by default all. */
export function readPrefix(path: string, chunkBytes: number, length = Number.POSITIVE_INFINITY): Readable {
  return length === 0 ? Readable.from([]) : createReadStream(path, { highWaterMark: chunkBytes, end: length - 1 });
}
