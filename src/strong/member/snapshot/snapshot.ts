import { LARGE_BYTES } from '../../../engine-host/record-table.ts';
import { Fifo } from '../../../lib/fifo.ts';
import { GatherWriter } from '../../../lib/gather-writer.ts';
import { Reservation, type WorkingMemory } from '../../../lib/working-memory.ts';
import { SINCE } from '../../../protocol/redis/log-version.ts';
import type { ChunkData } from '../../../raft/snapshot.ts';
import { MAX_CHUNKS_IN_FLIGHT } from '../../../raft/snapshot-transfer.ts';
import { writeLibrary } from '../../../scripting/functions/libraries.ts';
import { writeScript } from '../../../scripting/scripts/script-cache.ts';
import { writePlacements, writePosition } from '../../machine/placements.ts';
import type { Replica } from '../../machine/replica.ts';
import { DatasetEncoder, reservePreserved } from './dataset-encoder.ts';
import { DATASET, type Frame, framed } from './frames.ts';

const out = new GatherWriter(LARGE_BYTES);

/**
 * Encodes a replica as it was at one log index, chunk by chunk, while commands continue to run. `frames.ts` has the
 * format.
 */
export class SnapshotEncoder {
  /** The last log entry that the snapshot includes. */
  readonly index: number;
  #datasets: readonly DatasetEncoder[];
  /** The dataset of the last frame. */
  #current: DatasetEncoder | undefined;
  /** Undefined unless the snapshot can be read again from its start. */
  #header: Frame | undefined;
  #held: Reservation | undefined;
  #hasEnded = false;
  /** Encoded parts that have not been read yet, except for the first `#readBytes` of the first one. */
  #unread = new Fifo<Uint8Array>();
  #readBytes = 0;
  /** The latest chunks, for retransmission. */
  #recent: readonly (ChunkData & { readonly offset: number })[] = [];

  /**
   * @param outlivesFlush whether to go on after all keys are deleted, which keeps their memory.
   * @param isRewindable whether the first chunk can always be read again, which keeps the old value of every changed key.
   */
  constructor(index: number, replica: Replica, { outlivesFlush = false, isRewindable = false } = {}) {
    const { databases, header, expiresByLog } = replica;
    const datasets = header.logVersion >= SINCE.databases ? databases.all : [databases.at(0)];
    // If no key is left, a new snapshot is quicker than the rest of this one.
    const onCleared = (): void => void (databases.isEmpty && !outlivesFlush && this.end());
    this.index = index;
    this.#datasets = datasets.map(dataset => new DatasetEncoder(dataset, expiresByLog, onCleared, isRewindable));
    const first = headerOf(replica);
    if (isRewindable) this.#header = first;
    this.#start(first);
  }

  #start(header: Frame): void {
    this.#current = this.#datasets[0];
    this.#unread = new Fifo();
    this.#readBytes = 0;
    this.#recent = [];
    for (const part of header) this.#unread.put(part);
  }

  /** @returns undefined if the offset is neither the next nor a recent one, or the snapshot has ended. */
  read(offset: number, maxBytes: number): ChunkData | undefined {
    if (this.#hasEnded) return undefined;
    const known = this.#recent.find(chunk => chunk.offset === offset);
    if (known !== undefined) return known;
    if (offset === 0 && this.#header !== undefined) {
      for (const dataset of this.#datasets) dataset.rewind();
      this.#start(this.#header);
    }
    const last = this.#recent.at(-1);
    if (offset !== (last === undefined ? 0 : last.offset + last.data.length)) return undefined;
    const data = this.#takeBytes(maxBytes);
    const chunk = { offset, data, isLast: this.#isRead };
    this.#recent = [...this.#recent, chunk].slice(-MAX_CHUNKS_IN_FLIGHT);
    return chunk;
  }

  #takeBytes(maxBytes: number): Buffer {
    const parts: Uint8Array[] = [];
    for (let left = maxBytes; left > 0 && !this.#isRead;) {
      const first = this.#unread.peek();
      if (first === undefined) {
        for (const part of this.#takeFrame()) this.#unread.put(part);
        continue;
      }
      const part = first.subarray(this.#readBytes, this.#readBytes + left);
      parts.push(part);
      left -= part.length;
      this.#readBytes += part.length;
      if (this.#readBytes < first.length) continue;
      this.#unread.drop();
      this.#readBytes = 0;
    }
    return Buffer.concat(parts);
  }

  get #isRead(): boolean {
    return this.#unread.isEmpty && this.isComplete;
  }

  /** The fraction that has been encoded. */
  get progress(): number {
    let [encoded, total] = [0, 0];
    for (const { bytes, progress } of this.#datasets) {
      encoded += bytes * progress;
      total += bytes;
    }
    return total === 0 ? 1 : encoded / total;
  }

  /** Whether everything has been encoded. */
  get isComplete(): boolean {
    return this.#datasets.every(({ isComplete }) => isComplete);
  }

  /** Counts the preserved values as working memory. Call this often. @returns false if the node cannot afford them. */
  fitsIn(memory: WorkingMemory): boolean {
    this.#held ??= new Reservation(memory, 'external');
    return reservePreserved(this.#datasets, this.#held, memory);
  }

  /** Stops copying on write and frees the preserved records. A follower that still needs a snapshot gets a new one. */
  end(): void {
    this.#hasEnded = true;
    this.#held?.release();
    for (const dataset of this.#datasets) dataset.end();
    this.#datasets = [];
    this.#header = undefined;
    this.#unread = new Fifo();
    this.#current = undefined;
  }

  /** The next frame. May be empty. Preserved records go first, because they hold memory. */
  #takeFrame(): Frame {
    const datasets = this.#datasets;
    const next = datasets.find(({ hasPreserved }) => hasPreserved) ?? datasets.find(({ isComplete }) => !isComplete)!;
    if (next === this.#current) {
      const frame = next.takeFrame();
      if (next.isComplete && this.#header === undefined) next.end();
      return frame;
    }
    this.#current = next;
    out.reset();
    out.u16(DATASET);
    writePosition(out, datasets.indexOf(next));
    return framed(out);
  }
}

function headerOf(replica: Replica): Frame {
  const { version, time, logVersion, digest, placements } = replica.header;
  out.reset();
  if (replica.expiresByLog) {
    out.f64(1 - logVersion);
    out.f64(time.offsetMs);
    out.u32(digest);
    out.u32(replica.libraries.count);
    for (const library of replica.libraries.all()) writeLibrary(out, library);
  }
  if (logVersion >= SINCE.databases) writePlacements(out, placements);
  out.f64(version);
  out.f64(time.ms);
  if (logVersion >= SINCE.absoluteDeadlines) out.f64(time.highestUnixMs ?? 0);
  for (const [sha, script] of replica.scripts.all()) {
    out.text(sha);
    writeScript(out, script);
  }
  return framed(out);
}
