import { MessageType } from '../../engine-host/wire/message-type.ts';
import { assert } from '../../lib/assert.ts';
import { randomElement, shuffled } from '../../lib/random.ts';
import { SeededRandom } from '../../lib/seeded-random.ts';
import { MirrorEngine } from '../../mirror/mirror-engine.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { NO_FAULTS } from '../faults/fault-kinds.ts';
import type { SimProcess } from '../world/sim-process.ts';
import { VirtualWorld } from '../world/virtual-world.ts';

const MIRROR_DB = 2;
const BOOTSTRAP_BOUND_MS = 60_000;
/** By then all nodes have detected the crashes. */
const DETECTION_MS = 10_000;
/** Much longer than a write takes. */
const DELIVERY_MS = 10_000;
/** Idle nodes have shortened their summary vectors by then. */
const CALM_MS = 30_000;
const IDLE_SECONDS = 20;

export interface SpreadOptions {
  readonly nodes: number;
  /** How many of them are down. */
  readonly down: number;
  /** The message loss rate. */
  readonly loss: number;
  readonly writesPerSecond: number;
  readonly seconds: number;
  readonly seed: number;
}

export interface SpreadFigures {
  /** Entry k holds, for all writes, the virtual milliseconds until k + 1 other nodes had the write, ascending. */
  readonly reachedMs: readonly (readonly number[])[];
  /** Duplicate deliveries per write and node. */
  readonly redundantCopies: number;
  /** Bytes per second that each node sends for an idle keyspace, including frame headers. */
  readonly idleBytes: number;
}

/**
 * Measures gossip propagation: writes keys on random nodes of a mirror keyspace, and records when each key reaches each
 * other node.
 */
export function measureSpread(options: SpreadOptions): SpreadFigures {
  const { nodes, down, loss, writesPerSecond, seconds, seed } = options;
  const world = new VirtualWorld({ seed, nodes, keyspaces: [MIRROR_DB], faults: { ...NO_FAULTS, loss } });
  const { time, machines } = world;
  world.startBootstrapMembers();
  while (!machines.isSettled()) {
    assert(time.nowMs < BOOTSTRAP_BOUND_MS, 'The simulated nodes did not form a cluster');
    world.advance(100);
  }
  const random = new SeededRandom(seed);
  for (const index of shuffled(random, [...Array(nodes).keys()]).slice(0, down)) machines.crash(index, true);
  world.advance(DETECTION_MS);
  const idleBytes = measureIdle(world) / (nodes - down);
  world.messages.begin();

  const writtenMs = new Map<string, number>();
  const delaysMs = new Map<string, number[]>();
  const living = machines.running();
  for (const process of living) {
    keyspaceOf(process).store.setJournal({
      recordStored: (_slot, key) => {
        const name = Buffer.from(key).toString();
        const since = writtenMs.get(name);
        if (since !== undefined) delaysMs.get(name)!.push(time.nowMs - since);
      },
      recordRemoved: () => {},
      slotDropped: () => {},
      cleared: () => {},
    });
  }
  const count = writesPerSecond * seconds;
  for (let i = 0; i < count; i++) {
    const key = Buffer.from(`key:${i}`);
    time.in((i * 1_000) / writesPerSecond, () => {
      const process = randomElement(random, living)!;
      process.enter(() => keyspaceOf(process).set(slotOf(key), key, Buffer.from(`value ${i}`)));
      writtenMs.set(key.toString(), time.nowMs);
      delaysMs.set(key.toString(), []);
    });
  }
  world.advance(seconds * 1_000 + DELIVERY_MS);
  const others = living.length - 1;
  const reachedMs = Array.from({ length: others }, (_, rank) =>
    [...delaysMs.values()].map(delays => delays[rank] ?? Number.POSITIVE_INFINITY).sort((a, b) => a - b),
  );
  const redundant = living.reduce((sum, process) => sum + keyspaceOf(process).redundantCopies, 0);
  return { reachedMs, redundantCopies: redundant / count / others, idleBytes };
}

function measureIdle(world: VirtualWorld): number {
  const sentBytes = (): number => world.network.bytesByType[MessageType.mirror]!;
  world.advance(CALM_MS);
  const before = sentBytes();
  world.advance(IDLE_SECONDS * 1_000);
  return (sentBytes() - before) / IDLE_SECONDS;
}

function keyspaceOf({ node }: SimProcess) {
  const engine = node.cluster!.engines.find(engine => engine instanceof MirrorEngine)!;
  return engine.databases.get(MIRROR_DB)!.keyspace;
}
