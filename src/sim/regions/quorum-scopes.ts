import { type Topology, targetOf } from '../../cluster/topology/topology.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import { regionOf } from '../../lib/region.ts';
import { newestTopology } from '../checkers/stored-key.ts';
import { regionAt } from '../world/regions.ts';
import { indexOf, type SimProcess } from '../world/sim-process.ts';
import type { VirtualWorld } from '../world/virtual-world.ts';

/** A region, for as long as its local quorums overlap. */
export interface Scope {
  /** False once the region may have lost writes that it had acknowledged. */
  isIntact: boolean;
}

/**
 * Tells which operations at `local-quorum` are ordered with each other: those with the same scope. A region's scope
 * ends when its only owner is lost or leaves, and a later owner begins a new one.
 */
export class QuorumScopes {
  readonly #world: VirtualWorld;
  readonly #scopes = new Map<string, Scope>();

  constructor(world: VirtualWorld) {
    this.#world = world;
  }

  /** The scope of an operation that is sent to this node now. Undefined while its region joins or leaves the ring. */
  at(node: NodeName): Scope | undefined {
    const { machines, regions } = this.#world;
    const region = regionAt(regions, indexOf(node));
    if (this.#ownersIn(region).length === 0) return void this.#end(region);
    if (this.#ownersIn(region, machines.at(indexOf(node))?.node.cluster?.topology).length === 0) return undefined;
    return this.#scopes.getOrInsert(region, { isIntact: true });
  }

  /** @returns whether writes acknowledged at `local-quorum` may be lost with the process. */
  processEnded({ index, name, node }: SimProcess): boolean {
    const region = regionAt(this.#world.regions, index);
    const topology = newestTopology(this.#world.machines.running()) ?? node.cluster?.topology;
    if (this.#ownersIn(region, topology).some(owner => owner !== name)) return false;
    this.#end(region);
    return true;
  }

  #end(region: string): void {
    const scope = this.#scopes.get(region);
    if (scope !== undefined) scope.isIntact = false;
    this.#scopes.delete(region);
  }

  /** The region's members that own slots both before and after the current ring change, and are not lost. */
  #ownersIn(region: string, topology: Topology | undefined = newestTopology(this.#world.machines.running())) {
    if (topology === undefined) return [];
    const intended = this.#world.machines.intendedMembers();
    const stays = (name: NodeName): boolean =>
      intended.includes(indexOf(name)) && targetOf(topology).some(member => member.name === name);
    return topology.members.filter(member => regionOf(member) === region && stays(member.name)).map(({ name }) => name);
  }
}
