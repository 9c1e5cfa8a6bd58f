import type { Clock } from '../../lib/ports/clock.ts';
import type { WorkingMemory } from '../../lib/working-memory.ts';
import { fail } from '../errors.ts';
import { MemoryAccount } from '../memory-account.ts';
import type { CursorOptions } from './aggregate-request.ts';
import type { Pipeline } from './pipeline.ts';

export interface Cursor extends CursorOptions {
  /** The user and the database that may read it. */
  readonly owner: string;
  /** The fingerprint of its index. */
  readonly index: string;
  readonly pipeline: Pipeline;
  readonly timeoutMs: number | undefined;
}

const MAX_CURSORS = 4_096;

/** The share of the working memory that idle cursors may hold. The rest stays available to queries and other requests. */
const MAX_SHARE = 1 / 2;

/** The generators and parts of a pipeline without rows. */
const CURSOR_BYTES = 4_096;

/** The unfinished aggregations of this node's clients. Each has the rows as they were when it began. */
export class Cursors {
  /** The least recently read comes first. */
  readonly #idle = new Map<number, Cursor & { readonly untilMs: number }>();
  readonly #countByIndex = new Map<string, number>();
  readonly #held = { totalBytes: 0, heapBytes: 0 };
  readonly #clock: Clock;
  readonly #memory: WorkingMemory;
  #lastId: number;

  /** @param seed a random 32-bit integer, so that the id of another node's cursor is unknown here. */
  constructor(clock: Clock, memory: WorkingMemory, seed: number) {
    this.#clock = clock;
    this.#memory = memory;
    this.#lastId = seed * 2 ** 20;
  }

  get size(): number {
    return this.#idle.size;
  }

  countOf(index: string): number {
    return this.#countByIndex.get(index) ?? 0;
  }

  /** The caller must `put` a cursor, or release the memory. @throws CommandError if there is no room for one. */
  open(index: string, maxOfIndex: number): { readonly id: number; readonly memory: MemoryAccount } {
    if (this.countOf(index) >= maxOfIndex)
      fail(`SEARCH_LIMIT_OVER INDEX_CURSOR_LIMIT of ${maxOfIndex} has been reached for an index`);
    if (this.#idle.size >= MAX_CURSORS) fail(`ERR a node has at most ${MAX_CURSORS} cursors`);
    const memory = new MemoryAccount(this.#memory);
    memory.requireFree(CURSOR_BYTES, 'heap');
    memory.hold(CURSOR_BYTES);
    return { id: ++this.#lastId, memory };
  }

  /** @throws CommandError if cursors would hold too much. The caller must then release this one's memory. */
  put(id: number, cursor: Cursor): void {
    this.#idle.set(id, { ...cursor, untilMs: this.#clock.monotonicMs() + cursor.maxIdleMs });
    this.#count(cursor, 1);
    if (!this.#holdTooMuch) return;
    const { totalBytes } = this.#held;
    this.take(id, cursor.owner);
    fail(`OOM not enough working memory for ${totalBytes} bytes of cursors: delete some, or match or load less`);
  }

  /** The caller must put the cursor back, or release its memory. */
  take(id: number, owner: string): Cursor | undefined {
    const cursor = this.#idle.get(id);
    if (cursor?.owner !== owner) return undefined;
    this.#idle.delete(id);
    this.#count(cursor, -1);
    return cursor;
  }

  /** Ends the cursors that have timed out, and the oldest if the working memory has shrunk. */
  tick(): void {
    if (this.#idle.size === 0) return;
    const nowMs = this.#clock.monotonicMs();
    for (const [id, { untilMs, owner }] of this.#idle)
      if (untilMs <= nowMs || this.#holdTooMuch) this.take(id, owner)!.pipeline.memory.release();
  }

  get #holdTooMuch(): boolean {
    const { totalBytes, heapBytes } = this.#memory.limits;
    return this.#held.totalBytes > MAX_SHARE * totalBytes || this.#held.heapBytes > MAX_SHARE * heapBytes;
  }

  #count({ index, pipeline: { memory } }: Cursor, sign: 1 | -1): void {
    const count = this.countOf(index) + sign;
    if (count === 0) this.#countByIndex.delete(index);
    else this.#countByIndex.set(index, count);
    this.#held.totalBytes += sign * memory.totalBytes;
    this.#held.heapBytes += sign * memory.heapBytes;
  }
}
