import { readerOf } from '../../../lib/byte-reader.ts';
import { ByteWriter } from '../../../lib/byte-writer.ts';
import { Fifo } from '../../../lib/fifo.ts';
import type { ChunkData } from '../../../raft/snapshot.ts';
import { NEVER } from '../../../store/records/record.ts';
import { CopyError, type CopyStep } from '../../keyspace-copy.ts';

/*
 * The steps of a copy on their way to the node that writes the file. A chunk has whole items:
 *
 *     key       0 · database u16 · key · expiry f64 · type byte u8
 *     part      1 · bytes of the last key's value
 *     failure   2 · the text of a `CopyError`
 */
const KEY = 0;
const PART = 1;
const FAILURE = 2;

/** A chunk ends after this many time slices, even if it is empty. */
const SLICES_PER_CHUNK = 8;

/** Splits the steps of a copy into chunks, on demand. */
export class KeyChunks {
  readonly #steps: Iterator<CopyStep>;
  /** Parts that have not been sent, except for the first `#sentBytes` of the first one. */
  readonly #parts = new Fifo<Uint8Array>();
  #sentBytes = 0;
  #last: (ChunkData & { readonly offset: number }) | undefined;

  constructor(steps: Iterator<CopyStep>) {
    this.#steps = steps;
  }

  /** As `SnapshotEncoder.read`. A chunk is never empty, so that each has its own offset. */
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
    if (out.length === 0) writePart(out, Buffer.alloc(0));
    this.#last = { offset, data: out.view(), isLast };
    return this.#last;
  }

  /** @returns whether the copy has ended. */
  #fill(out: ByteWriter, maxBytes: number): boolean {
    for (let slices = 0; out.length < maxBytes && slices < SLICES_PER_CHUNK; ) {
      const part = this.#parts.peek();
      if (part !== undefined) {
        const piece = part.subarray(this.#sentBytes, this.#sentBytes + maxBytes - out.length);
        writePart(out, piece);
        this.#sentBytes += piece.length;
        if (this.#sentBytes < part.length) continue;
        this.#parts.drop();
        this.#sentBytes = 0;
        continue;
      }
      const { done, value: step } = this.#steps.next() as IteratorResult<CopyStep, undefined>;
      if (done) return true;
      if (step === undefined) slices++;
      else if (step instanceof Uint8Array) this.#parts.put(step);
      else {
        out.u8(KEY);
        out.u16(step.db);
        out.bytes(step.key);
        out.f64(step.expiryAtMs ?? NEVER);
        out.u8(step.encoding);
        for (const each of step.parts) this.#parts.put(each);
      }
    }
    return false;
  }
}

function writePart(out: ByteWriter, part: Uint8Array): void {
  out.u8(PART);
  out.bytes(part);
}

/** Decodes a chunk of `KeyChunks`. The steps are views of it. @throws CopyError */
export function* stepsIn(chunk: Uint8Array): Generator<CopyStep> {
  for (const input = readerOf(Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length)); input.remaining > 0; ) {
    const kind = input.u8();
    if (kind === FAILURE) throw new CopyError(input.bytes().toString());
    if (kind === PART) yield input.bytes();
    else {
      const [db, key, atMs, encoding] = [input.u16(), input.bytes(), input.f64(), input.u8()];
      yield { db, key, expiryAtMs: atMs === NEVER ? undefined : atMs, encoding, parts: [] };
    }
  }
}
