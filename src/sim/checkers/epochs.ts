import type { Topology } from '../../cluster/topology/topology.ts';
import { regionsOf } from '../../lib/region.ts';
import type { Report } from '../violation.ts';
import type { SimProcess } from '../world/sim-process.ts';

/** The minimum and maximum ring size; 0 if there was no ring. */
export interface RingSizes {
  readonly least: number;
  readonly most: number;
}

export interface RegionChanges {
  readonly added: number;
  readonly removed: number;
}

/**
 * Checks that each epoch has one ring on all nodes, and that a node's epoch only increases (invariant 9).
 *
 * **No false positives:** each epoch follows from the previous one by one entry of the placement group's log. Committed
 * entries never change, and a process adopts only later epochs.
 */
export class Epochs {
  readonly #report: Report;
  readonly #known = new Map<number, { readonly text: string; readonly by: string }>();
  readonly #last = new WeakMap<SimProcess, Topology>();
  /** The number of regions that own slots, by epoch. */
  readonly #regions = new Map<number, number>();
  #smallest = Number.POSITIVE_INFINITY;
  #largest = 0;

  constructor(report: Report) {
    this.#report = report;
  }

  /** The latest epoch of any node. */
  get latest(): number {
    return Math.max(0, ...this.#known.keys());
  }

  get owners(): RingSizes {
    return { least: Math.min(this.#smallest, this.#largest), most: this.#largest };
  }

  /** How often a region joined the ring, and how often one left or was forgotten. */
  get regionChanges(): RegionChanges {
    const counts = [...this.#regions].sort(([a], [b]) => a - b).map(([, count]) => count);
    const steps = counts.slice(1).map((count, i) => count - counts[i]!);
    return { added: steps.filter(step => step > 0).length, removed: steps.filter(step => step < 0).length };
  }

  adopted(process: SimProcess, topology: Topology): void {
    const last = this.#last.get(process);
    this.#last.set(process, topology);
    if (last !== undefined && topology.epoch <= last.epoch) {
      const what = `${process.name} went from epoch ${last.epoch} to ${topology.epoch}`;
      this.#report({ kind: 'two-rings', what });
    }
    this.#smallest = Math.min(this.#smallest, topology.members.length);
    this.#largest = Math.max(this.#largest, topology.members.length);
    this.#regions.set(topology.epoch, regionsOf(topology.members).length);
    this.#compare(process.name, topology);
  }

  #compare(name: string, topology: Topology): void {
    const text = JSON.stringify(topology);
    const known = this.#known.get(topology.epoch);
    if (known === undefined) this.#known.set(topology.epoch, { text, by: name });
    else if (known.text !== text) {
      const what = `epoch ${topology.epoch} is ${text} to ${name}, and was ${known.text} to ${known.by}`;
      this.#report({ kind: 'two-rings', what });
    }
  }
}
