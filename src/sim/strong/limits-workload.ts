import type { Random } from '../../lib/ports/random.ts';
import { randomBelow, randomChance, randomElement, randomFraction, randomLogUniform } from '../../lib/random.ts';
import type { ProcessLimits } from '../../node/options/memory-plan.ts';
import { EVICTION_POLICIES, type EvictionPolicy, isVolatile } from '../../protocol/redis/eviction-policy.ts';
import { evictedKeysOf } from '../cache-limits.ts';
import { Simulation } from '../simulation.ts';
import type { Violation, ViolationKind } from '../violation.ts';
import type { Behaviour, Checker, Pace, Request, Workload } from '../workloads/workload.ts';
import type { VirtualWorld } from '../world/virtual-world.ts';
import { type Args, request } from './queue-requests.ts';
import { RaftTarget } from './raft-group.ts';
import { DEFAULT_STRONG_SIMULATION, type StrongSimulationOptions, strongWorld } from './simulate-strong.ts';

export const MAX_MEMORY_BYTES = 64 << 10;
export const MAX_IN_FLIGHT_BYTES = 1 << 10;

/** Together these keys would take several times the memory. A burst is many times what may be in flight. */
const FILLERS = Array.from({ length: 400 }, (_, i) => `filler:${i}`);
const MAX_FILLER_BYTES = 4 << 10;
const MAX_BURST = 60;
const TTL_SECONDS = '1000000';

/** Keys without a TTL that are deleted only to be created again in the same transaction or script. */
const TOKENS = ['token:0', 'token:1', 'token:2', 'token:3'];
const MAX_TOKEN_BYTES = 6 << 10;
const REPLACE = "redis.call('DEL', KEYS[1]) return redis.call(unpack(ARGV))";

/**
 * Each regular expression of a JSON path counts 8 MiB of heap, and costs the simulation little. The nodes have working
 * memory for one, two or three.
 */
const MAX_PATTERNS = 4;

export function processLimitsOf(index: number): ProcessLimits {
  return { residentBytes: (192 + 32 * index) * 2 ** 20, heapBytes: (116 + 14 * (index % 3)) * 2 ** 20 };
}

const PACE: Pace = { waitsForReplies: true, pauseMs: random => 200 * randomFraction(random), timeoutMs: () => 15_000 };

/** What a run has checked. */
export interface LimitsCounts {
  writes: number;
  /** Transactions and scripts that ran. */
  replacements: number;
  oomErrors: number;
  /** Commands that needed more working memory than their entry allowed. */
  overBudget: number;
}

interface Options {
  readonly db: number;
  readonly policy: EvictionPolicy;
  readonly hasFaults: boolean;
}

/**
 * Bursts of writes that overfill memory and queues, beside transactions and scripts that free memory and then need
 * some. As in Redis, these run whole or not at all, a cache never answers `OOM`, and a burst is only slowed.
 */
export class LimitsWorkload implements Workload {
  /** Replicas compare their digests themselves. */
  readonly keys = [];
  readonly target: RaftTarget;
  readonly checker: Checker = {
    inspect: () => {
      this.#hasEvicted ||= evictedKeysOf(this.#world.machines, this.#options.db) > 0;
    },
    checkConverged: () => {
      if (!this.#hasEvicted && this.counts.oomErrors === 0) this.#fail('idle', 'the memory was never full');
    },
  };
  readonly counts: LimitsCounts = { writes: 0, replacements: 0, oomErrors: 0, overBudget: 0 };
  readonly #world: VirtualWorld;
  readonly #options: Options;
  /** The tokens with an acknowledged write. */
  readonly #created = new Set<string>();
  #hasEvicted = false;

  constructor(world: VirtualWorld, options: Options) {
    this.#world = world;
    this.#options = options;
    this.target = new RaftTarget(world);
  }

  behaviourOf(index: number, random: Random): Behaviour {
    const next = (): readonly Request[] =>
      index % 2 === 0 ? this.#burst(random) : [...this.#replacement(random), this.#costlyWrite(random)];
    return { db: this.#options.db, pace: PACE, next };
  }

  #burst(random: Random): readonly Request[] {
    const fillers = Array.from({ length: randomLogUniform(random, MAX_BURST) }, () => randomElement(random, FILLERS)!);
    // Reads make keys harder to evict, and deletions let a full keyspace accept writes again.
    if (randomChance(random, 0.3)) return [this.#request([['MGET', ...FILLERS]])];
    if (randomChance(random, 0.2)) return [this.#request([['DEL', ...fillers]])];
    return fillers.map(key => {
      const value = 'x'.repeat(randomLogUniform(random, MAX_FILLER_BYTES));
      return this.#request([['SET', key, value, 'EX', TTL_SECONDS]], () => this.counts.writes++);
    });
  }

  /** Replaces a token, and checks that it still exists. */
  #replacement(random: Random): readonly Request[] {
    const { policy } = this.#options;
    const token = randomElement(random, TOKENS)!;
    const bytes = randomBelow(random, MAX_TOKEN_BYTES);
    const creation = randomElement<Args>(random, [
      ['SET', token, 'x'.repeat(bytes)],
      ['HSET', token, 'field', 'x'.repeat(bytes)],
      ['SETBIT', token, String(8 * bytes), '1'],
    ])!;
    const commands = randomChance(random, 0.5)
      ? [['MULTI'], ['DEL', token], creation, ['EXEC']]
      : [['EVAL', REPLACE, '1', token, ...creation]];
    const mustExist = this.#created.has(token) && (policy === 'noeviction' || isVolatile(policy));
    return [
      this.#request(commands, reply => {
        const error = [reply].flat().find(each => each instanceof Error);
        if (error !== undefined) this.#fail('partial-write', `a transaction deleted ${token}, and then got ${error}`);
        this.#created.add(token);
        this.counts.replacements++;
      }),
      this.#request([['EXISTS', token]], exists => {
        if (mustExist && exists === 0) this.#fail('partial-write', `${token} was deleted, but not created again`);
      }),
    ];
  }

  /** A write that only some nodes could afford. Their digests show whether all have decided alike. */
  #costlyWrite(random: Random): Request {
    const tests = Array.from({ length: 1 + randomBelow(random, MAX_PATTERNS) }, (_, i) => `@=~"a|${i}"`);
    const commands = [
      ['MULTI'],
      ['JSON.SET', 'document', '$', '["a"]'],
      ['JSON.SET', 'document', `$[?(${tests.join('&&')})]`, '1'],
      ['JSON.GET', 'document'],
      ['EXEC'],
    ];
    return this.#request(commands, replies => {
      const [, outcome, text] = replies as readonly unknown[];
      const isRefused = outcome instanceof Error;
      if (isRefused) this.counts.overBudget++;
      if (isRefused && tests.length === 1) this.#fail('needless-oom', `a write that fits every node got ${outcome}`);
      if (String(text) !== (isRefused ? '["a"]' : '[1]'))
        this.#fail('partial-write', `JSON.SET got ${outcome}, and left ${text}`);
    });
  }

  #request(commands: readonly Args[], onReply?: (reply: unknown) => void): Request {
    const { policy, hasFaults } = this.#options;
    const name = commands[0]![0];
    return request(commands, onReply, reply => {
      if (reply instanceof Error && /\bOOM /.test(reply.message)) {
        this.counts.oomErrors++;
        if (policy !== 'noeviction') this.#fail('needless-oom', `${name} got ${reply.message} under ${policy}`);
      } else if (!hasFaults && (reply === undefined || reply instanceof Error))
        this.#fail('rejected', `without a fault, ${name} got ${reply?.message ?? 'no reply'}`);
    });
  }

  #fail(kind: ViolationKind, what: string): void {
    this.#world.report({ kind, what });
  }
}

export interface LimitsSimulationOptions
  extends Pick<StrongSimulationOptions, 'seed' | 'nodes' | 'durationMs' | 'db' | 'faults'> {
  /** By default consecutive seeds have different ones. */
  readonly policy: EvictionPolicy;
  /** Replaces `maxmemory` by this capacity of the slabs. */
  readonly maxSlabPages?: number;
}

export interface LimitsSimulationReport {
  /** The first violation, which ended the run. */
  readonly violation: Violation | undefined;
  readonly policy: EvictionPolicy;
  readonly counts: Readonly<LimitsCounts>;
  /** The faults and the nodes' logs, one line each. */
  readonly events: readonly string[];
}

/**
 * Runs a strong keyspace with limits so tiny that its memory and its queues are full most of the time, and checks the
 * invariants of `LimitsWorkload`.
 *
 * @throws a RangeError for a power cut without disks.
 */
export function simulateLimits(options: Partial<LimitsSimulationOptions> = {}): LimitsSimulationReport {
  const all = { ...DEFAULT_STRONG_SIMULATION, ...options };
  const policy = options.policy ?? EVICTION_POLICIES[all.seed % EVICTION_POLICIES.length]!;
  const { world, faults, events } = strongWorld(all, {
    cache: { maxMemoryBytes: all.maxSlabPages === undefined ? MAX_MEMORY_BYTES : 0, evictionPolicy: policy },
    maxSlabPages: all.maxSlabPages,
    processLimitsOf,
    maxInFlightBytes: MAX_IN_FLIGHT_BYTES,
  });
  const hasFaults = Object.values(faults).some(rate => rate > 0);
  const workload = new LimitsWorkload(world, { db: all.db, policy, hasFaults });
  new Simulation(world, { ...all, faults }, workload).run();
  return { violation: world.violation, policy, counts: workload.counts, events };
}
