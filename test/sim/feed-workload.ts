import { randomBelow, randomChance, randomElement, randomFraction } from '../../src/lib/random.ts';
import type { SeededRandom } from '../../src/lib/seeded-random.ts';
import { hashTagOf, SLOT_COUNT, slotFilter } from '../../src/protocol/redis/slots.ts';
import { request } from '../../src/sim/strong/queue-requests.ts';
import { RaftTarget } from '../../src/sim/strong/raft-group.ts';
import type { ShardableWorkload } from '../../src/sim/strong/shards/resharded-workload.ts';
import { newestMap } from '../../src/sim/strong/shards/shard-replicas.ts';
import { ShardedTarget } from '../../src/sim/strong/shards/sharded-target.ts';
import {
  DEFAULT_STRONG_SIMULATION,
  runStrong,
  type StrongSimulationOptions,
  strongWorld,
} from '../../src/sim/strong/simulate-strong.ts';
import { SimClient } from '../../src/sim/workloads/client.ts';
import type { Behaviour, Checker, Pace, Request } from '../../src/sim/workloads/workload.ts';
import type { VirtualWorld } from '../../src/sim/world/virtual-world.ts';
import { parseRanges } from '../../src/strong/machine/shards/shard-commands.ts';

/** Each script takes its key one step through a cycle of events, and counts them in a key that the feed does not cover. */
const CYCLES = [
  {
    events: ['write', 'expire', 'del'],
    script: `local step = redis.call('INCR', KEYS[2]) % 3
      if step == 1 then redis.call('RPUSH', KEYS[1], 'v')
      elseif step == 2 then redis.call('EXPIRE', KEYS[1], 1000000000)
      else redis.call('LPOP', KEYS[1]) end`,
  },
  {
    events: ['write', 'expired'],
    script: `if redis.call('SET', KEYS[1], 'v', 'NX', 'PX', ARGV[1]) then redis.call('INCRBY', KEYS[2], 2) end`,
  },
] as const;

interface MirroredKey {
  readonly name: string;
  readonly slot: number;
  readonly cycle: (typeof CYCLES)[number];
  /** The events since the last flush. */
  seen: number;
}

const KEYS = 64;
const WRITER: Pace = { waitsForReplies: true, pauseMs: random => 40 * randomFraction(random), timeoutMs: () => 3_000 };
const READER: Pace = { ...WRITER, pauseMs: () => 100 };
const CATCH_UP_BOUND_MS = 60_000;

/** A consumer mirrors keys from their events alone. Any event that is lost, repeated or out of order breaks its cycle. */
class FeedWorkload implements ShardableWorkload {
  readonly keys = [];
  readonly target: RaftTarget;
  readonly checker: Checker = { checkConverged: () => this.#compare() };
  readonly #world: VirtualWorld;
  readonly #options: StrongSimulationOptions;
  readonly #mirror: readonly MirroredKey[] = Array.from({ length: KEYS }, (_, i) => {
    const slot = (i * SLOT_COUNT) / KEYS;
    return { name: `key:${hashTagOf(slot)}`, slot, cycle: CYCLES[i % CYCLES.length]!, seen: 0 };
  });
  readonly slots = this.#mirror.map(({ slot }) => slot);
  readonly #stream: string;
  #isDefined = false;
  #lastId = '0-0';

  constructor(world: VirtualWorld, options: StrongSimulationOptions) {
    this.#world = world;
    this.#options = options;
    this.#stream = `changes${hashTagOf(randomBelow(world.random, SLOT_COUNT / 4))}`;
    this.target = options.shards === undefined ? new RaftTarget(world) : new ShardedTarget(world);
  }

  get events(): number {
    return Number(this.#lastId.split('-')[1]);
  }

  behaviourOf(index: number, random: SeededRandom): Behaviour {
    const { db } = this.#options;
    if (index === 0) return { db, pace: READER, next: () => [this.#isDefined ? this.#read() : this.#define()] };
    return { db, pace: WRITER, next: () => (this.#isDefined ? [this.#write(random)] : []) };
  }

  #define(): Request {
    return request([['COTERIE', 'SETFEED', this.#stream, 'MAXLEN', '1000000', 'PREFIX', 'key:']], () => {
      this.#isDefined = true;
    });
  }

  #write(random: SeededRandom): Request {
    if (this.#options.flushes && randomChance(random, 0.005)) return request([['FLUSHDB']]);
    const { transfer } = newestMap(this.#world);
    // Prefer the slots that are moving, or will be next.
    const near = transfer && this.#mirror.filter(({ slot }) => Math.abs(slot - transfer.last) <= 512);
    const { name, cycle } = randomElement(random, near?.length ? near : this.#mirror)!;
    return request([['EVAL', cycle.script, '2', name, `count:${name}`, String(1 + randomBelow(random, 100))]]);
  }

  #read(): Request {
    return request([['XREAD', 'BLOCK', '200', 'STREAMS', this.#stream, this.#lastId]], reply => {
      const entries = (reply as [[Buffer, [Buffer, Buffer[]][]]] | null)?.[0][1] ?? [];
      for (const [id, [, event, , subject]] of entries) this.#consume(String(id), String(event), subject!);
    });
  }

  #consume(id: string, event: string, subject: Buffer): void {
    if (!id.endsWith(`-${this.events + 1}`)) this.#fail(`entry ${id} follows ${this.#lastId}`);
    this.#lastId = id;
    if (event === 'flush') {
      const isFlushed = slotFilter(parseRanges(subject));
      for (const key of this.#mirror) if (isFlushed(key.slot)) key.seen = 0;
    } else if (event !== 'rescan') {
      const key = this.#mirror.find(({ name }) => name === String(subject))!;
      const expected = key.cycle.events[key.seen++ % key.cycle.events.length];
      if (event !== expected) this.#fail(`entry ${id} for slot ${key.slot} is ${event}, and not ${expected}`);
    }
  }

  #compare(): void {
    const world = this.#world;
    let different = this.#mirror;
    const counted = (counts: unknown): void => {
      different = this.#mirror.filter(({ seen }, i) => seen !== Number((counts as readonly Buffer[])[i]));
    };
    const next = (): readonly Request[] => [
      this.#read(),
      request([['MGET', ...this.#mirror.map(({ name }) => `count:${name}`)]], counted),
    ];
    const reader = new SimClient(this.#options.clients + 1, world, { db: this.#options.db, pace: READER, next });
    reader.start();
    world.passUntil(() => different.length === 0, CATCH_UP_BOUND_MS);
    reader.stop();
    if (different.length > 0) this.#fail(`the mirror differs in slots ${different.map(({ slot }) => slot)}`);
  }

  #fail(what: string): void {
    this.#world.report({ kind: 'divergence', what });
  }
}

export function simulateFeed(options: Partial<StrongSimulationOptions>) {
  const all = { ...DEFAULT_STRONG_SIMULATION, ...options };
  const { world, faults } = strongWorld(all);
  const workload = new FeedWorkload(world, all);
  const resharded = runStrong(world, { ...all, faults }, workload);
  return { failure: world.violation?.what, events: workload.events, moves: resharded?.moves ?? 0 };
}
