import { decodeState } from '../../keyspaces/strong/persistence/replica-disk.ts';
import { DiskTable } from '../../lib/ports/disk-tables.ts';
import type { BlockReader } from '../disk/batch-block.ts';
import { tableAt } from './entry-kinds.ts';

/** How far a replica of a strong keyspace has applied its log. */
export type Position = readonly [generation: number, applied: number];

/** By the disk key of each replica's state, in hex. That names its keyspace and shard. */
export type Positions = Readonly<Record<string, Position>>;

export function isAhead(a: Position, b: Position = [0, 0]): boolean {
  return a[1] > 0 && (a[0] - b[0] || a[1] - b[1]) > 0;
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
    const { generation, applied } = decodeState(entry.value);
    this.#current.set(entry.key.toString('hex'), [generation.number, applied]);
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
