import type { OperationObserver } from '../history.ts';
import { type Operation, writesValues } from '../operation.ts';
import type { SimProcess } from '../sim-process.ts';
import type { SimKey } from '../stored-key.ts';
import { storedKeyspace } from '../stored-keyspace.ts';
import type { Report } from '../violation.ts';

/** The last acknowledged flush of a keyspace. */
interface LastFlush {
  readonly startMs: number;
  readonly stamp: number;
}

/**
 * The most that the stamps of two nodes can differ from their order in time, and a second more. A clock that is off by
 * more than 2 s stamps nothing.
 */
export const CLOCKS_MS = 5_000;

/**
 * What was written before a flush does not come back, whichever nodes were down or cut off meanwhile. At the end of a
 * round no replica holds a value whose write was acknowledged 5 s or more before an acknowledged `FLUSHDB` began.
 *
 * In keyspaces with overlapping quorums `QuorumOrder` checks the same without these 5 s. In the others clocks decide
 * which of two writes is the later one.
 *
 * **Why correct code cannot trip it.** The flush is stamped above the write, and each node tells the others. With W = 1 it
 * can be lost with all nodes that knew it when it was acknowledged, as any write. The stores tell whether it was.
 */
export class Flushes implements OperationObserver {
  readonly #processes: () => readonly SimProcess[];
  readonly #report: Report;
  /** When the write of each value was acknowledged. */
  readonly #writtenMs = new Map<string, number>();
  readonly #last = new Map<number, LastFlush>();

  constructor(processes: () => readonly SimProcess[], report: Report) {
    this.#processes = processes;
    this.#report = report;
  }

  began(): void {}

  ended(operation: Operation): void {
    const { db, keys, values, command, outcome, startMs, endMs } = operation;
    if (outcome !== 'ok') return;
    if (command === 'flushdb' && startMs > (this.#last.get(db)?.startMs ?? 0))
      this.#last.set(db, { startMs, stamp: this.#flushedUpTo(db) });
    if (writesValues(operation))
      for (const [i, key] of keys.entries()) this.#writtenMs.set(idOf(key, values[i]!), endMs);
  }

  /** A process has ended, and its memory is lost. */
  lost(): void {
    for (const [db, { stamp }] of this.#last) if (this.#flushedUpTo(db) < stamp) this.#last.delete(db);
  }

  /** @param held the value on all replicas; undefined for nil. */
  checkFinal(key: SimKey, held: string | undefined): void {
    const { db, name } = key;
    const flush = this.#last.get(db);
    const writtenMs = held === undefined ? undefined : this.#writtenMs.get(idOf(key, held));
    if (flush === undefined || writtenMs === undefined || writtenMs + CLOCKS_MS >= flush.startMs) return;
    const what = `in the end the replicas hold ${held} at ${name}, which was written by ${writtenMs.toFixed(1)} ms, before the FLUSHDB at ${flush.startMs.toFixed(1)} ms`;
    this.#report({ kind: 'come-back', what, key: { db, name } });
  }

  #flushedUpTo(db: number): number {
    return Math.max(0, ...this.#processes().map(({ node }) => storedKeyspace(node, db)?.store.flushedUpTo ?? 0));
  }
}

function idOf({ id }: SimKey, value: string): string {
  return `${id} ${value}`;
}
