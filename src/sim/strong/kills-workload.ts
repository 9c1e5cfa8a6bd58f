import type { Random } from '../../lib/ports/random.ts';
import { randomBelow, randomElement, randomFraction } from '../../lib/random.ts';
import { ROOT_SHARD } from '../../strong/machine/shards/shard-map.ts';
import { Simulation } from '../simulation.ts';
import type { Violation } from '../violation.ts';
import type { Behaviour, Checker, Pace, Request, Workload } from '../workloads/workload.ts';
import type { VirtualWorld } from '../world/virtual-world.ts';
import { type Args, request } from './queue-requests.ts';
import { RaftTarget } from './raft-group.ts';
import { replicasOf } from './shards/shard-replicas.ts';
import { DEFAULT_STRONG_SIMULATION, type StrongSimulationOptions, strongWorld } from './simulate-strong.ts';

/** Idles for `ARGV[1]` time slices, then counts to `ARGV[2]`, one slice each. A log line costs a slice, but no CPU. */
const SCRIPT = `
  for _ = 1, tonumber(ARGV[1]) do redis.log(redis.LOG_NOTICE, '') end
  for _ = 1, tonumber(ARGV[2]) do redis.call('INCR', KEYS[1]) redis.log(redis.LOG_NOTICE, '') end
  return 1`;

/** Enough for two grants in each part of the script. */
const MAX_SLICES = 200;

/** Lets the node kill a script at once. */
const NO_THRESHOLD: Args = ['CONFIG', 'SET', 'busy-reply-threshold', '0'];

const PACE: Pace = {
  waitsForReplies: true,
  pauseMs: random => 2_000 * randomFraction(random),
  timeoutMs: () => 15_000,
};

/** What a run has checked. */
export interface KillCounts {
  finished: number;
  killed: number;
}

interface Options {
  readonly db: number;
  /** Whether clients also send `COTERIE KILLSCRIPT`. */
  readonly killsWriters: boolean;
}

/** Long scripts, and clients that kill them. `SCRIPT KILL` leaves no write behind, and replicas stop at the same one. */
export class KillsWorkload implements Workload {
  /** `#compareReplicas` checks the keys. */
  readonly keys = [];
  readonly target: RaftTarget;
  readonly checker: Checker = { checkConverged: () => this.#compareReplicas() };
  readonly counts: KillCounts = { finished: 0, killed: 0 };
  readonly #world: VirtualWorld;
  readonly #options: Options;
  #scripts = 0;

  constructor(world: VirtualWorld, options: Options) {
    this.#world = world;
    this.#options = options;
    this.target = new RaftTarget(world);
  }

  behaviourOf(index: number, random: Random): Behaviour {
    const next = (): readonly Request[] => (index % 2 === 0 ? this.#script(random) : this.#kill(random));
    return { db: this.#options.db, pace: PACE, next };
  }

  #script(random: Random): readonly Request[] {
    const key = `count:${++this.#scripts}`;
    const [idle, count] = [randomBelow(random, MAX_SLICES), 1 + randomBelow(random, MAX_SLICES)];
    let outcome: keyof KillCounts | undefined;
    const ended = (reply: unknown): void => {
      if (reply === 1) outcome = 'finished';
      else if (reply instanceof Error && reply.message.includes('Script killed')) outcome = 'killed';
    };
    const check = (reply: unknown): void => {
      const found = Number(reply);
      const mayBePartial = this.#options.killsWriters && outcome !== 'finished';
      const isWhole = (found === count && outcome !== 'killed') || (found === 0 && outcome !== 'finished');
      if (outcome !== undefined) this.counts[outcome]++;
      if (isWhole || mayBePartial) return;
      const what = `a script has counted to ${found} of ${count}, and its outcome is ${outcome ?? 'unknown'}`;
      this.#world.report({ kind: 'partial-write', what });
    };
    return [
      request([NO_THRESHOLD]),
      request([['EVAL', SCRIPT, '1', key, String(idle), String(count)]], undefined, ended),
      request([['GET', key]], check),
    ];
  }

  #compareReplicas(): void {
    const digests = new Map<number | undefined, number>();
    for (const { process, group } of replicasOf(this.#world, ROOT_SHARD)) {
      if (group.isApplying || group.hasDiscardedKeys) continue;
      const [index, { digest }] = [group.raft?.log.applied, group.machine.replica.header];
      if (digests.getOrInsertComputed(index, () => digest) !== digest)
        this.#world.report({ kind: 'divergence', what: `${process.name} has other keys after log entry ${index}` });
    }
  }

  #kill(random: Random): readonly Request[] {
    const kills: readonly Args[] = [
      ['SCRIPT', 'KILL'],
      ...(this.#options.killsWriters ? [['COTERIE', 'KILLSCRIPT']] : []),
    ];
    return [request([NO_THRESHOLD, randomElement(random, kills)!])];
  }
}

export type KillsSimulationOptions = Pick<StrongSimulationOptions, 'seed' | 'nodes' | 'durationMs' | 'db' | 'faults'>;

export interface KillsSimulationReport {
  /** The first violation, which ended the run. */
  readonly violation: Violation | undefined;
  readonly counts: Readonly<KillCounts>;
  /** The faults and the nodes' logs, one line each. */
  readonly events: readonly string[];
}

/**
 * Runs and kills long scripts in a strong keyspace, and checks the invariants of `KillsWorkload`. Even seeds also kill
 * scripts that have written.
 *
 * @throws a RangeError for a power cut without disks.
 */
export function simulateKills(options: Partial<KillsSimulationOptions> = {}): KillsSimulationReport {
  const all = { ...DEFAULT_STRONG_SIMULATION, clients: 4, ...options };
  const { world, faults, events } = strongWorld(all);
  const workload = new KillsWorkload(world, { db: all.db, killsWriters: all.seed % 2 === 0 });
  new Simulation(world, { ...all, faults }, workload).run();
  return {
    violation: world.violation,
    counts: workload.counts,
    events: events.filter(line => !line.includes('a script logged')),
  };
}
