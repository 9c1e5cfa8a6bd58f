import { assert } from '../lib/assert.ts';
import { SLOT_COUNT } from '../protocol/redis/slots.ts';
import { contentOf } from './checkers/stored-key.ts';
import { storedKeyspace } from './checkers/stored-keyspace.ts';
import type { SimulatedDrive } from './disk/simulated-drive.ts';
import { NODE_KEYSPACES } from './options.ts';
import { RegionCut } from './regions/region-cut.ts';
import { SimulatedClient } from './simulated-client.ts';
import { checkRegions, hasRegions, nodesIn, type RegionOptions, regionAt } from './world/regions.ts';
import { nameOf, type SimProcess } from './world/sim-process.ts';
import { VirtualWorld } from './world/virtual-world.ts';

export interface SimulatedClusterOptions extends RegionOptions {
  /** 1 to 100; by default 3, or the sum of the sizes in `regions`. They are named n1, n2 and so on. */
  readonly nodes?: number;
  /** The random seed: equal seeds give equal runs. */
  readonly seed?: number;
  /** Whether nodes have disks, and with them the keyspaces on disk; false by default. */
  readonly disks?: boolean;
}

/** The default timeout of `settle`, in virtual milliseconds. */
const SETTLE_BOUND_MS = 60_000;

/**
 * A cluster of real nodes on a virtual network and clock, for testing applications that use Coterie. Time advances only
 * in `advance` and `settle`, and while a command waits for its reply. The seed determines all randomness.
 */
export class SimulatedCluster {
  readonly #world: VirtualWorld;
  readonly #names: readonly string[];
  readonly #regionCuts = new Map<string, RegionCut>();

  /** Starts the nodes, and advances time until they have formed a cluster. */
  constructor(options: SimulatedClusterOptions = {}) {
    const { nodes = nodesIn(options) ?? 3, seed = 1, disks = false, regions, regionRoundTripMs } = options;
    if (!Number.isInteger(nodes) || nodes < 1 || nodes > 100) {
      throw new RangeError(`Cannot simulate ${nodes} nodes: 1 to 100 are possible`);
    }
    checkRegions(nodes, options);
    const kept = NODE_KEYSPACES.filter(
      ({ durability, sloppy }) => (disks || durability === 'none') && !(sloppy && hasRegions(options)),
    );
    this.#world = new VirtualWorld({
      seed,
      nodes,
      keyspaces: kept.map(({ db }) => db),
      regions,
      regionRoundTripMs,
    });
    this.#names = Array.from({ length: nodes }, (_, index) => nameOf(index));
    this.#world.startBootstrapMembers();
    const isBootstrapped = this.settle();
    assert(isBootstrapped, 'The simulated nodes did not form a cluster');
  }

  /** The names of all nodes, including those that are down. */
  get nodes(): readonly string[] {
    return this.#names;
  }

  /** Virtual milliseconds since the start of the nodes. */
  get nowMs(): number {
    return this.#world.time.nowMs;
  }

  /** A hash over all events, as 16 hexadecimal digits. */
  get trace(): string {
    return this.#world.trace.hash;
  }

  /**
   * A client of one node.
   *
   * @param db the number of a keyspace: 0 eventual, 1 quorum, 2 mirror, 3 strong, 4 sloppy quorum, 5 quorum with blocking read repair. With
   * disks also 6 quorum and sync, 7 quorum and batched, 8 eventual and sync, 9 strong and sync, 10 mirror and batched.
   */
  client(node: string, db = 0): SimulatedClient {
    this.#indexOf(node);
    return new SimulatedClient(node, db, {
      processOf: name => this.#world.machines.at(this.#indexOf(name)),
      passUntil: (holds, boundMs) => this.#passUntil(holds, boundMs),
    });
  }

  /** Advances virtual time by `ms` milliseconds. */
  advance(ms: number): void {
    this.#world.advance(ms);
  }

  /** Kills the node. Its memory is lost. */
  down(node: string): void {
    const index = this.#indexOf(node);
    if (this.#world.machines.at(index) !== undefined) this.#world.machines.crash(index, false);
  }

  /** The node's drive, for injecting disk faults. It outlives the node's processes, and requires the option `disks`. */
  driveOf(node: string): SimulatedDrive {
    const drive = this.#world.drives?.at(this.#indexOf(node));
    assert(drive !== undefined, 'Cannot access a drive: the nodes have none');
    return drive;
  }

  /**
   * Starts a node that is down. It comes back empty, or with the data on its disk, and rebuilds what is missing.
   * `settle` waits for that.
   */
  up(node: string): void {
    const index = this.#indexOf(node);
    if (this.#world.machines.at(index) === undefined) this.#world.machines.start(index);
  }

  /** Pauses the node for `ms` virtual milliseconds. Then it handles everything that has arrived. */
  pause(node: string, ms: number): void {
    this.#world.machines.at(this.#indexOf(node))?.pause(ms);
  }

  /** Partitions two nodes from each other, in both directions. */
  cut(a: string, b: string): void {
    this.#world.network.cut(this.#indexOf(a), this.#indexOf(b));
    this.#world.network.cut(this.#indexOf(b), this.#indexOf(a));
  }

  /** Heals a `cut`. */
  mend(a: string, b: string): void {
    this.#world.network.heal(this.#indexOf(a), this.#indexOf(b));
    this.#world.network.heal(this.#indexOf(b), this.#indexOf(a));
  }

  /** The names of the nodes in a region, including those that are down. */
  nodesOf(region: string): readonly string[] {
    const regions = this.#names.map((_, index) => regionAt(this.#world.regions, index));
    if (regions.includes(region)) return this.#names.filter((_, index) => regions[index] === region);
    throw new RangeError(
      `There is no region ${JSON.stringify(region)}: the regions are ${[...new Set(regions)].join(', ')}`,
    );
  }

  /** Partitions a region from all others. */
  cutRegion(region: string): void {
    this.nodesOf(region);
    if (!this.#regionCuts.has(region)) this.#regionCuts.set(region, new RegionCut(this.#world, region));
  }

  /** Heals a `cutRegion`. */
  mendRegion(region: string): void {
    this.nodesOf(region);
    this.#regionCuts.get(region)?.heal();
    this.#regionCuts.delete(region);
  }

  /**
   * Advances time until all nodes are up, see each other alive and are fully rebuilt. @returns false if that takes
   * longer than `boundMs`.
   */
  settle(boundMs = SETTLE_BOUND_MS): boolean {
    return this.#passUntil(() => this.#world.machines.isSettled(), boundMs);
  }

  /** Runs one round of anti-entropy between a node and each other replica, now. */
  sync(node: string, db = 0): void {
    this.client(node).call('COTERIE', 'SYNC', db);
  }

  /**
   * Whether all running replicas of each key hold the same value, tombstone and expiry. Compares contents, not digests.
   * In a mirror keyspace, stable tombstones are ignored, because each member collects them independently.
   */
  agree(db = 0): boolean {
    const processes = this.#world.machines.running();
    const stableUpTo = Math.max(...processes.map(({ node }) => storedKeyspace(node, db)?.stableUpTo ?? 0));
    for (let slot = 0; slot < SLOT_COUNT; slot++) {
      const held = processes
        .filter(process => isReplica(process, db, slot))
        .map(process => contentsOf(process, db, slot, stableUpTo));
      if (new Set(held).size > 1) return false;
    }
    return true;
  }

  #indexOf(node: string): number {
    const index = this.#names.indexOf(node);
    if (index < 0)
      throw new RangeError(`There is no node ${JSON.stringify(node)}: the nodes are ${this.#names.join(', ')}`);
    return index;
  }

  #passUntil(holds: () => boolean, boundMs: number): boolean {
    const endMs = this.#world.time.nowMs + boundMs;
    while (!holds()) {
      if (this.#world.time.nowMs >= endMs) return false;
      this.advance(1);
    }
    return true;
  }
}

function isReplica({ node }: SimProcess, db: number, slot: number): boolean {
  return storedKeyspace(node, db)?.placement.ownsSlot(slot) === true;
}

/** Everything that a process holds of a slot, as a string, except tombstones up to `stableUpTo`. */
function contentsOf(process: SimProcess, db: number, slot: number, stableUpTo: number): string {
  const keyspace = storedKeyspace(process.node, db)!;
  if (keyspace.store.accounts.recordsIn(slot) === 0) return '';
  const contents: string[] = [];
  keyspace.store.scan(slot, 0, Number.POSITIVE_INFINITY, ref => {
    if (keyspace.store.records.isTombstone(ref) && keyspace.store.records.newestStampOf(ref) <= stableUpTo) return;
    const bytes = keyspace.store.records.keyOf(ref);
    const name = bytes.toString('latin1');
    const { dot, value, expiryAtMs, expiryDot } = contentOf(process, keyspace, { bytes, slot })!;
    contents.push(JSON.stringify([name, dot, value?.toString('latin1') ?? null, expiryAtMs, expiryDot]));
  });
  return contents.sort().join();
}
