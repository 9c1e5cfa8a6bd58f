import type { ActorIndex } from '../../cluster/clocks/actors.ts';
import type { Dot } from '../../cluster/clocks/vector-clock.ts';
import type { Peer } from '../../cluster/peers/peer.ts';
import { nodeOfActor } from '../../lib/identifier.ts';
import { type Failure, staleError } from '../../storage/operations/outcome.ts';
import { EVERY_NODE, includesEntry, type SlotVector } from '../../storage/records/slot-vector.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import type { Coverage, VectorOfSlot } from '../wire/session-messages.ts';

/** The error after which a session goes on without the data. The names of the nodes follow. */
export const LOST = 'STALE this session has seen data that may have been lost with ';

/** What one replica has of one slot's vector. */
export interface Answer extends Coverage {
  readonly holder: Dot;
}

/**
 * Finds *witnesses* for a vector that this replica does not cover: owners that together do. An operation that reads its
 * keys from them sees nothing older than its session has seen.
 */
export class WitnessSearch {
  /** The nodes to query: the other owners, and those that may have records as former owners. */
  readonly members: readonly Peer[];
  readonly #context: ReplicationContext;
  readonly #keyspace: Keyspace;
  readonly #request: VectorOfSlot;
  readonly #answers = new Map<Peer, Answer>();

  constructor(context: ReplicationContext, keyspace: Keyspace, request: VectorOfSlot) {
    this.#context = context;
    this.#keyspace = keyspace;
    this.#request = request;
    const missing = this.#missingHere();
    const named = this.#nodesIn(missing);
    // A lag does not name the nodes that had the records.
    const mayBeAnywhere =
      keyspace.mayHaveUnownedRecords.has(request.slot) && missing.some(({ kind }) => kind === 'lag');
    this.members = context.peers
      .filter(peer => !peer.isSelf && !keyspace.placement.lost.has(peer))
      .filter(peer => this.#isOwner(peer) || named.includes(peer.name) || (mayBeAnywhere && peer.isAwaited));
  }

  add(from: Peer, answer: Answer): void {
    if (this.#answers.get(from)?.state !== 'empty') this.#answers.set(from, answer);
  }

  /** A node of release 0.8.0 cannot be queried, but every process has its own holdings. */
  presumeAnswerOf(peer: Peer): void {
    const { actors, processes, stamps } = this.#context;
    const { slot, vector } = this.#request;
    const name = peer.isResponsive ? processes.actorOf(peer.name) : undefined;
    if (name === undefined) return;
    const holder = { actor: actors.intern(name), stamp: stamps.last };
    const isUsable = this.#isOwner(peer) ? !peer.rebuilding : !this.#keyspace.mayHaveUnownedRecords.has(slot);
    const missing = vector.filter(({ actor }) => actor !== holder.actor);
    this.#answers.set(peer, { holder, missing, mayBeLost: false, state: isUsable ? 'complete' : 'incomplete' });
  }

  /** Reads go only to owners, so what another node has must come here. It then counts as `empty`. */
  needsRecordsOf(peer: Peer): boolean {
    return this.#answers.get(peer)?.state === 'incomplete' && !this.#isOwner(peer) && this.verdict() === undefined;
  }

  /** The witnesses, or the client's error. Undefined while a further answer may change it. */
  verdict(): readonly ActorIndex[] | Failure | undefined {
    const owners = [...this.#answers].flatMap(([peer, answer]) => (this.#isOwner(peer) ? answer : []));
    const witnesses: ActorIndex[] = [];
    let left = this.#missingHere();
    for (const { holder, missing } of owners) {
      if (left.every(entry => includesEntry(missing, entry))) continue;
      left = left.filter(entry => includesEntry(missing, entry));
      witnesses.push(holder.actor);
    }
    return left.length === 0 ? witnesses : this.#verdictWithoutProof(left, owners);
  }

  /** Whatever still exists is on one of the members, and it is here if it is below the floor. */
  #verdictWithoutProof(left: SlotVector, owners: readonly Answer[]): readonly ActorIndex[] | Failure | undefined {
    const [{ members }, answers] = [this, this.#answers];
    const { actors } = this.#context;
    const { marks } = this.#keyspace.vectors;
    // The records of a node's lag are on two owners.
    const mayLackOne = left.every(({ kind, actor }) => kind === 'lag' && actors.nameOf(actor) !== EVERY_NODE);
    const unusable = members.filter(peer => (answers.get(peer)?.state ?? 'incomplete') === 'incomplete');
    const hasEnough = unusable.length <= (mayLackOne ? 1 : 0);
    if (!hasEnough && members.some(peer => peer.isAwaited && !answers.has(peer))) return undefined;
    const isReadable = hasEnough || left.every(({ stamp }) => stamp <= marks.floor);
    if (!isReadable || !this.#keyspace.canReadLocally(this.#request.slot))
      return members.every(({ isAwaited }) => isAwaited) ? undefined : this.stale(left);
    const isReported = owners.some(({ mayBeLost }) => mayBeLost);
    const lost = left
      .filter(entry => entry.kind !== 'lag' && answers.values().every(({ missing }) => includesEntry(missing, entry)))
      .filter(entry => isReported || marks.mayBeLost(entry));
    if (lost.length > 0) return { status: 'refused', error: LOST + this.#nodesIn(lost).join(', ') };
    return owners.map(({ holder }) => holder.actor);
  }

  stale(missing = this.#missingHere()): Failure {
    const nodes = this.#nodesIn(missing).join(', ');
    return staleError(`this session has seen data${nodes && ` on ${nodes}`} that the reachable replicas may lack`);
  }

  #missingHere(): SlotVector {
    return this.#keyspace.vectors.missingOf(this.#request.slot, this.#request.vector);
  }

  #isOwner(peer: Peer): boolean {
    return this.#keyspace.placement.replicasOf(this.#request.slot).includes(peer);
  }

  #nodesIn(vector: SlotVector): readonly string[] {
    const processes = vector.filter(({ kind }) => kind !== 'lag');
    return [...new Set(processes.map(({ actor }) => nodeOfActor(this.#context.actors.nameOf(actor))))];
  }
}
