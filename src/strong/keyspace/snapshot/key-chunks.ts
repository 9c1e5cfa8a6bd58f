import { CopyError } from '../../../engine-host/keyspace-copy.ts';
import { readerOf } from '../../../lib/byte-reader.ts';
import { ByteWriter } from '../../../lib/byte-writer.ts';
import { Fifo } from '../../../lib/fifo.ts';
import { NO_BYTES } from '../../../lib/own-bytes.ts';
import type { Steps } from '../../../lib/steps.ts';
import { ChunkedOutput } from '../../../protocol/rdb/chunked-output.ts';
import type { KeyOutput } from '../../../protocol/rdb/file-output.ts';
import { slotOf } from '../../../protocol/redis/slots.ts';
import type { ChunkData } from '../../../raft/snapshot.ts';
import { NEVER } from '../../../storage/records/record.ts';

/*
 * The keys of a copy on their way to the node that writes the file. A chunk has whole items:
 *
 *     key       0 · database u16 · key · expiry f64 · type byte u8
 *     part      1 · bytes of the last key's value
 *     failure   2 · the text of a `CopyError`
 *     padded    two empty parts. A single one only fills a chunk that has nothing else
 */
const KEY = 0;
const PART = 1;
const FAILURE = 2;

/** A chunk ends after this many time slices, even if it is empty. */
const SLICES_PER_CHUNK = 4;

/** Encodes the keys of a copy in chunks, on demand. */
export class KeyChunks implements KeyOutput {
  readonly value = new ChunkedOutput();
  readonly #steps: Steps<void>;
  /** Each writes an item that has not been sent. They precede what is in `value`. */
  readonly #items = new Fifo<(out: ByteWriter) => void>();
  #last: (ChunkData & { readonly offset: number }) | undefined;

  constructor(writeKeys: (output: KeyOutput) => Steps<void>) {
    this.#steps = writeKeys(this);
  }

  beginKey(db: number, view: Uint8Array, expiryAtMs: number | undefined, encoding: number): void {
    const key = Buffer.from(view);
    this.#queueParts();
    this.#items.put(out => {
      out.u8(KEY);
      out.u16(db);
      out.bytes(key);
      out.f64(expiryAtMs ?? NEVER);
      out.u8(encoding);
    });
  }

  markPadded(): void {
    this.#items.put(out => {
      writePart(out, NO_BYTES);
      writePart(out, NO_BYTES);
    });
  }

  #queueParts(): void {
    while (this.value.unreadBytes > 0) {
      const part = this.value.take();
      this.#items.put(out => writePart(out, part));
    }
  }

  /** As `SnapshotEncoder.read`, but the last item may exceed `maxBytes`. No chunk is empty, so each has its own offset. */
  read(offset: number, maxBytes: number): ChunkData | undefined {
    const last = this.#last;
    if (offset === last?.offset) return last;
    if (offset !== (last === undefined ? 0 : last.offset + last.data.length)) return undefined;
    const out = new ByteWriter(1024, true);
    let isLast = true;
    try {
      isLast = this.#fill(out, maxBytes);
    } catch (error) {
      if (!(error instanceof CopyError)) throw error;
      out.u8(FAILURE);
      out.bytes(Buffer.from(error.message));
    }
    if (out.length === 0) writePart(out, NO_BYTES);
    this.#last = { offset, data: out.view(), isLast };
    return this.#last;
  }

  /** @returns whether the copy has ended. */
  #fill(out: ByteWriter, maxBytes: number): boolean {
    for (let slices = 0; out.length < maxBytes && slices < SLICES_PER_CHUNK;) {
      if (this.#items.isEmpty) {
        const { done } = this.#steps.next();
        this.#queueParts();
        if (done && this.#items.isEmpty) return true;
        slices++;
      } else {
        this.#items.peek()!(out);
        this.#items.drop();
      }
    }
    return false;
  }
}

function writePart(out: ByteWriter, part: Uint8Array): void {
  out.u8(PART);
  out.bytes(part);
}

/** Returns a function that copies the wanted keys from each chunk in turn. It may throw a `CopyError`. */
export function chunkReader(output: KeyOutput, isWanted: (slot: number) => boolean): (chunk: Uint8Array) => void {
  let isCopying = false;
  return ({ buffer, byteOffset, length }) => {
    for (const input = readerOf(Buffer.from(buffer, byteOffset, length)); input.remaining > 0;) {
      const kind = input.u8();
      if (kind === FAILURE) throw new CopyError(input.bytes().toString());
      if (kind === PART) {
        const part = input.bytes();
        if (!isCopying) continue;
        if (part.length === 0 && input.remaining > 0) output.markPadded?.();
        output.inspect?.(part);
        output.value.raw(part);
      } else {
        const [db, key, atMs, encoding] = [input.u16(), input.bytes(), input.f64(), input.u8()];
        isCopying = isWanted(slotOf(key));
        if (isCopying) output.beginKey(db, key, atMs === NEVER ? undefined : atMs, encoding);
      }
    }
  };
}
