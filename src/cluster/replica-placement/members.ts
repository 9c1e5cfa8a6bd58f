import type { NodeName } from '../../lib/ports/outbox.ts';
import { regionOf } from '../../lib/region.ts';
import { Peer } from '../peers/peer.ts';
import type { RingCache } from '../ring/ring-cache.ts';
import type { ClusterMember } from '../topology/cluster.ts';
import { allMembers, type ClusterIdentity, ringMembers, type Topology } from '../topology/topology.ts';
import type { PeeredRing, Rings } from './rings.ts';

/** The members at one epoch, and the rings that they form. */
export interface EpochMembers {
  readonly rings: Rings;
  /** Sorted by name. */
  readonly peers: readonly Peer[];
  readonly byName: ReadonlyMap<NodeName, Peer>;
}

/** The members of the cluster as `Peer` objects. A member keeps its object for as long as it is a member. */
export class Members {
  readonly #self: Peer;
  readonly #cache: RingCache;
  readonly #tokens: number;
  #current: EpochMembers;

  constructor(self: Peer, { topology, tokens }: Pick<ClusterIdentity, 'topology' | 'tokens'>, cache: RingCache) {
    this.#self = self;
    this.#cache = cache;
    this.#tokens = tokens;
    this.#current = this.#membersAt(topology, new Map());
  }

  get current(): EpochMembers {
    return this.#current;
  }

  get rings(): Rings {
    return this.#current.rings;
  }

  /** Sorted by name. */
  get peers(): readonly Peer[] {
    return this.#current.peers;
  }

  peerOf(name: NodeName): Peer | undefined {
    return this.#current.byName.get(name);
  }

  removedBy(topology: Topology): readonly Peer[] {
    const names = new Set(allMembers(topology).map(({ name }) => name));
    return this.peers.filter(peer => !names.has(peer.name) && !peer.isSelf);
  }

  /** The members and rings of the next epoch, before this node adopts it. */
  next(topology: Topology): EpochMembers {
    return this.#membersAt(topology, this.#current.byName);
  }

  adopt(next: EpochMembers): void {
    this.#current = next;
  }

  #membersAt(topology: Topology, known: ReadonlyMap<NodeName, Peer>): EpochMembers {
    const { epoch, members, change } = topology;
    const peers = allMembers(topology).map(member => this.#peerFor(member, known));
    for (const peer of peers) peer.isRemote = peer.region !== this.#self.region;
    const byName = new Map(peers.map(peer => [peer.name, peer]));
    const ringOf = (list: readonly ClusterMember[]) => this.#ringOf(list, byName);
    const [current, next] = [ringOf(members), change && ringOf(change.members)];
    const isCutover = change?.phase === 'pass';
    const rings: Rings = {
      epoch,
      phase: change?.phase ?? 'settled',
      isSingleNode: peers.length === 1 && peers[0]!.isSelf,
      lost: new Set(peers.filter(({ name }) => change?.lost.includes(name))),
      owners: isCutover ? next! : current,
      other: isCutover ? current : next,
    };
    return { rings, peers, byName };
  }

  #ringOf(list: readonly ClusterMember[], byName: ReadonlyMap<NodeName, Peer>): PeeredRing {
    const ring = this.#cache.ringOf(ringMembers(list), this.#tokens);
    const names = new Map(list.map(({ name, place }) => [place, name]));
    return { ring, peers: ring.members.map(member => byName.get(names.get(member.name)!)!) };
  }

  #peerFor(member: ClusterMember, known: ReadonlyMap<NodeName, Peer>): Peer {
    const { name } = member;
    const peer = name === this.#self.name ? this.#self : (known.get(name) ?? new Peer(name, false));
    // In epochs that this node has missed, the member may have left and joined in another region.
    peer.region = regionOf(member);
    return peer;
  }
}
