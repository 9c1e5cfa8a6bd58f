import { DiskTable } from '../../lib/ports/disk-tables.ts';
import { decodeState } from '../../strong/member/persistence/replica-disk.ts';
import type { BlockReader } from '../disk/batch-block.ts';
import { tableAt } from './entry-kinds.ts';

/** How far a replica of a strong keyspace has applied its log. */
export interface Position {
  readonly generation: number;
  /** The time of the log, which never decreases along it. */
  readonly ms: number;
  readonly applied: number;
}

/** By the disk key of each replica's state, in hex. That names its keyspace and shard. */
export type Positions = Readonly<Record<string, Position>>;

/** The time orders one log as the index does. Of two logs that have forked, it prefers the one with the later write. */
export function isAhead(a: Position, b: Position | undefined): boolean {
  if (a.applied === 0 || b === undefined) return a.applied > 0;
  return (a.generation - b.generation || a.ms - b.ms || a.applied - b.applied) > 0;
}

/** Follows the positions of a node's replicas through its entries. */
export class PositionTracker {
  readonly #current: Map<string, Position>;
  /** As of the last `settle`. */
  settled: Positions;
  #hasChanged = false;

  constructor(positions: Positions = {}) {
    this.#current = new Map(Object.entries(positions));
    this.settled = positions;
  }

  observe(entry: BlockReader): void {
    const at = tableAt(entry);
    if (entry.operation === 'deleteRange') this.#forget(entry.key.toString('hex'), entry.value.toString('hex'));
    if (entry.operation !== 'put' || entry.bytes[at] !== DiskTable.strongState || entry.valueAt - at !== 2) return;
    const { generation, time, applied } = decodeState(entry.value);
    this.#current.set(entry.key.toString('hex'), { generation: generation.number, ms: time.ms, applied });
    this.#hasChanged = true;
  }

  #forget(from: string, to: string): void {
    for (const key of this.#current.keys()) if (from <= key && key < to) this.#hasChanged = this.#current.delete(key);
  }

  /** Call this at each timestamp. */
  settle(): void {
    if (this.#hasChanged) this.settled = Object.fromEntries(this.#current);
    this.#hasChanged = false;
  }
}
