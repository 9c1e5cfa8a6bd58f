import type { Membership, ServerNode } from '../../commands/ports/cluster.ts';
import type { ServerShards } from '../../commands/ports/replication.ts';
import type { StrongCommands } from '../../engine-host/strong-request.ts';
import type { Clock } from '../../lib/ports/clock.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import { ALL_SLOTS, ROOT_SHARD } from '../../strong/machine/shards/shard-map.ts';
import type { Announcements } from './announcements.ts';
import { EndpointLayout, type LayoutShard } from './endpoint-layout.ts';

/** How long a node still serves the slots that it has lost. By then the other nodes have heard of the change. */
const HANDOVER_MS = 1_000;

type Shard = Pick<ServerShards['shards'][number], 'id' | 'slots' | 'voters' | 'leader'>;

const BEFORE_BOOTSTRAP: readonly Shard[] = [{ id: ROOT_SHARD, slots: [ALL_SLOTS], voters: [] }];

export interface LayoutSources {
  readonly clock: Clock;
  readonly db: number;
  readonly membership: Membership;
  readonly announcements: Announcements;
  /** Undefined until the cluster is known. */
  commands(): StrongCommands | undefined;
}

/** Keeps the `EndpointLayout` of a keyspace in step with its leaders, its slots and the members. */
export class CurrentLayout {
  readonly #sources: LayoutSources;
  /** By slot: until when this node serves it although it is no longer the master, on the monotonic clock. */
  readonly #servedUntilMs = new Float64Array(SLOT_COUNT);
  #layout: EndpointLayout | undefined;
  #shards: readonly LayoutShard[] = [];
  #inputs = '';

  constructor(sources: LayoutSources) {
    this.#sources = sources;
  }

  /** As of the last `refresh`. */
  get cached(): EndpointLayout {
    return this.#layout ?? this.refresh();
  }

  /** A layout that has the present leaders of all shards. */
  get current(): EndpointLayout {
    for (const { slots } of this.#shards) this.currentFor(slots[0]!.first);
    return this.cached;
  }

  /** A layout that has the slot's present leader. */
  currentFor(slot: number): EndpointLayout {
    const leader = this.#sources.commands()?.leaderOf(slot);
    return leader === undefined || leader === this.cached.masterOf(slot).name ? this.cached : this.refresh();
  }

  hasLeader(slot: number): boolean {
    return this.#sources.commands()?.leaderOf(slot) !== undefined;
  }

  /** Whether this node was the slot's master so recently that the new one might redirect a client back. */
  isHandingOver(slot: number): boolean {
    return this.#sources.clock.monotonicMs() < this.#servedUntilMs[slot]!;
  }

  refresh(): EndpointLayout {
    const { clock, db, membership, announcements, commands } = this.#sources;
    const others = membership.nodes(db).filter(({ isSelf }) => !isSelf);
    const all = [membership.self, ...others];
    const eligible = membership.hasLeft && others.length > 0 ? others : all;
    const shards: readonly Shard[] = commands()?.describeShards().shards ?? BEFORE_BOOTSTRAP;
    this.#shards = shards.filter(({ slots }) => slots.length > 0).map(shard => this.#withMaster(shard, eligible));
    const nodes = all.map(node => ({ node, replicaPorts: announcements.replicaPortsOf(node.name) ?? [] }));
    const inputs = JSON.stringify([this.#shards, nodes]);
    if (inputs === this.#inputs) return this.#layout!;
    const own = this.#layout?.endpoints.find(({ isSelf, master }) => isSelf && master === undefined);
    for (const { first, last } of own?.slots ?? [])
      this.#servedUntilMs.fill(clock.monotonicMs() + HANDOVER_MS, first, last + 1);
    this.#inputs = inputs;
    this.#layout = new EndpointLayout(this.#shards, nodes);
    return this.#layout;
  }

  /** A shard keeps its master during an election. Clients reject a map with gaps, so in the end any node will do. */
  #withMaster({ id, slots, voters: all, leader }: Shard, eligible: readonly ServerNode[]): LayoutShard {
    const isEligible = (name: string | undefined): boolean => eligible.some(node => node.name === name);
    const voters = all.filter(isEligible);
    const former = this.#shards.find(shard => shard.id === id && voters.includes(shard.master))?.master;
    return { id, slots, voters, master: [leader, former, ...voters].find(isEligible) ?? eligible[0]!.name };
  }
}
