import { randomBelow, randomChance, randomFraction } from '../../../lib/random.ts';
import type { SeededRandom } from '../../../lib/seeded-random.ts';
import { FIRST_MAP, ownerOf } from '../../../strong/machine/shards/shard-map.ts';
import type { MayHaveMoved } from '../../checkers/slot-history.ts';
import type { FaultRates } from '../../faults/fault-kinds.ts';
import type { Target } from '../../faults/nemesis.ts';
import type { Behaviour, Checker, Pace, Request, Workload } from '../../workloads/workload.ts';
import type { VirtualWorld } from '../../world/virtual-world.ts';
import { request } from '../queue-requests.ts';
import { checkSettledShards, isResharding } from './settled-shards.ts';
import { newestMap } from './shard-replicas.ts';

/** A workload of a strong keyspace. With shards, it keeps to Redis Cluster's rules. */
export interface ShardableWorkload extends Workload {
  readonly target: Target;
  /** The slots that its clients are using. */
  readonly slots: readonly number[];
}

export interface ReshardingOptions {
  /** The highest number of shards. */
  readonly shards: number;
  /** The clients of the inner workload. The operator is one more. */
  readonly clients: number;
  readonly db: number;
  readonly faults: FaultRates;
}

const OPERATOR_PACE: Pace = {
  waitsForReplies: true,
  pauseMs: random => 600 * randomFraction(random),
  timeoutMs: () => 1_000,
};
/** The chance, at each of its steps, that the operator redirects an unfinished resharding. */
const REDIRECTING = 0.08;
/** Timeout for the last resharding after the last fault. */
const SETTLE_BOUND_MS = 60_000;
/** The errors that a single Redis gives to random commands too. */
const REDIS_ERROR = /^(ERR|WRONGTYPE|BUSYGROUP|NOGROUP|Existing) /;

/** Adds an operator to a workload, who reshards its keyspace up and down for as long as the clients run. */
export class ReshardedWorkload implements Workload {
  readonly keys = [];
  readonly target: Target;
  readonly checker: Checker;
  /** How often a slot was seen to change its shard while clients were using it. */
  moves = 0;
  readonly #world: VirtualWorld;
  readonly #inner: ShardableWorkload;
  readonly #options: ReshardingOptions;
  /** The intervals between two inspections in which the map changed. */
  readonly #changes: (readonly [fromMs: number, untilMs: number])[] = [];
  #map = FIRST_MAP;
  #inspectedMs = 0;
  #areClientsActive = false;

  constructor(world: VirtualWorld, inner: ShardableWorkload, options: ReshardingOptions) {
    this.#world = world;
    this.#inner = inner;
    this.#options = options;
    this.target = inner.target;
    this.checker = { ...inner.checker, inspect: () => this.#inspect(), checkConverged: () => this.#checkConverged() };
  }

  readonly mayHaveMoved: MayHaveMoved = (fromMs, untilMs) =>
    untilMs > this.#inspectedMs || this.#changes.some(([first, last]) => first <= untilMs && last >= fromMs);

  behaviourOf(index: number, random: SeededRandom): Behaviour {
    const { clients, faults } = this.#options;
    const behaviour = index < clients ? this.#inner.behaviourOf(index, random) : this.#operator(random);
    if (Object.values(faults).some(rate => rate > 0)) return behaviour;
    return { ...behaviour, next: connection => behaviour.next(connection).map(each => this.#mustSucceed(each)) };
  }

  #operator(random: SeededRandom): Behaviour {
    const { db, shards } = this.#options;
    const next = (): readonly Request[] => {
      this.#areClientsActive = true;
      const map = newestMap(this.#world);
      if (isResharding(map) && !randomChance(random, REDIRECTING)) return [];
      const another = 1 + ((map.wanted + randomBelow(random, shards - 1)) % shards);
      return [request([['COTERIE', 'RESHARD', String(db), String(another)]])];
    };
    return { db, pace: OPERATOR_PACE, next };
  }

  #mustSucceed(sent: Request): Request {
    const ended: Request['ended'] = (outcome, reply) => {
      if (reply instanceof Error && !REDIS_ERROR.test(reply.message))
        this.#world.report({ kind: 'rejected', what: `without a fault, ${sent.describe()} got ${reply.message}` });
      sent.ended(outcome, reply);
    };
    return { ...sent, ended };
  }

  #inspect(): void {
    const [before, map] = [this.#map, newestMap(this.#world)];
    const { nowMs } = this.#world.time;
    if (map.version > before.version) {
      this.#map = map;
      this.#changes.push([this.#inspectedMs, nowMs]);
      for (const slot of this.#inner.slots.filter(each => ownerOf(map, each) !== ownerOf(before, each))) {
        this.#world.log(`slot ${slot} has moved from shard ${ownerOf(before, slot)} to ${ownerOf(map, slot)}`);
        if (this.#areClientsActive) this.moves++;
      }
    }
    this.#inspectedMs = nowMs;
  }

  #checkConverged(): void {
    const world = this.#world;
    this.#areClientsActive = false;
    if (world.passUntil(() => checkSettledShards(world) === undefined, SETTLE_BOUND_MS) !== undefined)
      return this.#inner.checker.checkConverged();
    const { kind, what } = checkSettledShards(world)!;
    world.report({ kind, what: `${SETTLE_BOUND_MS} ms after the last fault ${what}` });
  }
}
