// @module-tag slow
// @module-tag heavy
import { expect, test } from 'vitest';
import type { DiskMoment } from '../../src/sim/disk/simulated-disk.ts';
import { NO_DISK_FAULTS } from '../../src/sim/disk/simulated-drive.ts';
import { SimulatedCluster } from '../../src/sim/index.ts';
import { isLong } from '../support/long.ts';

const SYNC = 6;

/** The writes in order: a key and its new value, or its deletion. */
const SCRIPT: readonly (readonly [key: string, value: string | null])[] = [
  ['a', 'a1'],
  ['b', 'b1'],
  ['a', 'a2'],
  ['b', null],
  ['b', 'b2'],
  ['a', null],
];

/** Each key's allowed values: the last acknowledged one, and later writes that may have taken effect. */
type Allowed = Map<string, Set<string | null>>;

/** Nodes that are all killed at the n-th disk event of any of them, and restarted. */
class Cut {
  readonly #cluster: SimulatedCluster;
  readonly #isTorn: boolean;
  readonly seen = new Set<DiskMoment>();
  hasHappened = false;
  #left = 0;

  constructor(cluster: SimulatedCluster, isTorn: boolean) {
    this.#cluster = cluster;
    this.#isTorn = isTorn;
  }

  /** Cuts the power after this many more disk events. */
  arm(moments: number): void {
    this.hasHappened = false;
    this.#left = moments;
    for (const node of this.#cluster.nodes) {
      const drive = this.#cluster.driveOf(node);
      drive.rates = { ...NO_DISK_FAULTS, 'torn-batch': this.#isTorn ? 1 : 0 };
      drive.watchers.clear();
      drive.watchers.add(moment => {
        if (--this.#left !== 0) return;
        this.seen.add(moment);
        // A put is called by the node itself, which is still running.
        if (moment === 'put') drive.time.in(0, () => this.#happen());
        else this.#happen();
      });
    }
  }

  disarm(): void {
    for (const node of this.#cluster.nodes) this.#cluster.driveOf(node).watchers.clear();
  }

  restart(): void {
    this.disarm();
    for (const node of this.#cluster.nodes) this.#cluster.up(node);
    expect(this.#cluster.settle()).toBe(true);
  }

  #happen(): void {
    this.hasHappened = true;
    for (const node of this.#cluster.nodes) this.#cluster.down(node);
  }
}

/** Runs the script on its own keys, until it is done or the power fails. */
function runScript(cluster: SimulatedCluster, round: number, allowed: Allowed, cut: Cut): void {
  const client = cluster.client('n1', SYNC);
  for (const [name, value] of SCRIPT) {
    const key = `${name}${round}`;
    const before = allowed.get(key) ?? new Set([null]);
    allowed.set(key, new Set([...before, value]));
    try {
      client.call(...(value === null ? ['DEL', key] : ['SET', key, value]));
    } catch (error) {
      expect(cut.hasHappened, String(error)).toBe(true);
      return;
    }
    allowed.set(key, new Set([value]));
  }
}

function check(cluster: SimulatedCluster, allowed: Allowed): void {
  for (const node of cluster.nodes) {
    const client = cluster.client(node, SYNC);
    for (const [key, values] of allowed) expect([...values], key).toContain(client.call('GET', key));
  }
}

/** With three nodes, `npm test` tries every eighth disk event. */
const STEP = isLong ? 1 : 8;

test.each([
  { nodes: 1, isTorn: false, step: 1 },
  { nodes: 1, isTorn: true, step: 1 },
  { nodes: 3, isTorn: false, step: STEP },
  { nodes: 3, isTorn: true, step: STEP },
])(
  'what was acknowledged is there, and nothing else, when all nodes are killed at any write boundary: %j',
  ({ nodes, isTorn, step }) => {
    const cluster = new SimulatedCluster({ nodes, disks: true, seed: 1 });
    const cut = new Cut(cluster, isTorn);
    const all: Allowed = new Map();
    let moments = 1;
    for (let isOver = false; !isOver; moments += step) {
      const allowed: Allowed = new Map();
      cut.arm(moments);
      runScript(cluster, moments, allowed, cut);
      // If the event was a put, the crash follows it by a moment.
      cluster.advance(1);
      isOver = !cut.hasHappened;
      if (isOver) break;
      cut.restart();
      check(cluster, allowed);
      for (const [key, values] of allowed) all.set(key, values);
    }
    cut.disarm();
    check(cluster, all);
    expect([...cut.seen].sort()).toEqual(['flush', 'flushed', 'put']);
    expect(moments).toBeGreaterThan(3 * SCRIPT.length);
  },
);
