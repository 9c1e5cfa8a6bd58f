import type { Clock } from '../../ports/clock.ts';
import { fail } from '../errors.ts';
import type { CursorOptions } from './aggregate-request.ts';
import type { Pipeline } from './pipeline.ts';

export interface Cursor extends CursorOptions {
  /** The user and the database that may read it. */
  readonly owner: string;
  readonly pipeline: Pipeline;
  readonly timeoutMs: number | undefined;
}

const MAX_CURSORS = 4_096;

/** The unfinished aggregations of this node's clients. Each has the rows as they were when it began. */
export class Cursors {
  readonly #idle = new Map<number, Cursor & { readonly untilMs: number }>();
  readonly #clock: Clock;
  #lastId: number;

  /** @param seed a random 32-bit integer, so that the id of another node's cursor is unknown here. */
  constructor(clock: Clock, seed: number) {
    this.#clock = clock;
    this.#lastId = seed * 2 ** 20;
  }

  /** @throws CommandError if there are too many. */
  newId(): number {
    return this.#idle.size < MAX_CURSORS ? ++this.#lastId : fail(`ERR a node has at most ${MAX_CURSORS} cursors`);
  }

  put(id: number, cursor: Cursor): void {
    this.#idle.set(id, { ...cursor, untilMs: this.#clock.monotonicMs() + cursor.maxIdleMs });
  }

  /** The caller must put the cursor back, or release its memory. */
  take(id: number, owner: string): Cursor | undefined {
    const cursor = this.#idle.get(id);
    return cursor?.owner === owner && this.#idle.delete(id) ? cursor : undefined;
  }

  tick(): void {
    if (this.#idle.size === 0) return;
    const nowMs = this.#clock.monotonicMs();
    for (const [id, { untilMs, owner }] of this.#idle)
      if (untilMs <= nowMs) this.take(id, owner)!.pipeline.memory.release();
  }
}
