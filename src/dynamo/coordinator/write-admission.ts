import { type Peer, removalCommand } from '../../cluster/peers/peer.ts';
import { refusalUnlessFits } from '../../engine-host/space-waits.ts';
import type { ReplicaCount } from '../../lib/replica-count.ts';
import type { Mutation } from '../../storage/operations/mutation.ts';
import { OUT_OF_MEMORY, type Outcome } from '../../storage/operations/outcome.ts';
import type { Hints } from '../hinted-handoff/hints.ts';
import type { SloppyQuorum } from '../hinted-handoff/sloppy-quorum.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';

const NO_MEMORY_FOR_HINTS =
  'no replica is reachable, and the write cannot be kept as a hint because hint-max-bytes is reached';

/**
 * Refuses a write before anything is stored: if memory or disks are full, too many writes wait, or W replicas cannot be
 * reached.
 */
export class WriteAdmission {
  readonly #context: ReplicationContext;
  readonly #hints: Hints;
  readonly #fallbacks: SloppyQuorum;
  readonly #pending: { readonly size: number };

  constructor(context: ReplicationContext, hints: Hints, fallbacks: SloppyQuorum, pending: { readonly size: number }) {
    this.#context = context;
    this.#hints = hints;
    this.#fallbacks = fallbacks;
    this.#pending = pending;
  }

  /** @param bytes undefined for a write that is exempt from the memory limit. */
  memoryRefusal(keyspace: Keyspace, slot: number, bytes: number | undefined): Outcome | undefined {
    const refusal = bytes === undefined ? undefined : keyspace.memoryRefusal(slot, bytes);
    return refusal === OUT_OF_MEMORY ? this.#outOfMemory(keyspace) : refusal;
  }

  /**
   * W writers need room. If this node is not among them, it takes the write as any replica would.
   *
   * @param bytes undefined for a write that does not grow the data.
   */
  diskRefusal(keyspace: Keyspace, slot: number, bytes: number | undefined, count: ReplicaCount): Outcome | undefined {
    const { durability, leastDiskRoomBytes } = keyspace;
    if (bytes === undefined || !durability.isOnDisk) return undefined;
    const ownBytes = durability.space.roomBytes;
    const lacksRoom = (writer: Peer): boolean => bytes >= (writer.isSelf ? ownBytes : writer.diskRoomBytes);
    const ofWriters =
      bytes < Math.min(ownBytes, leastDiskRoomBytes) ? undefined : keyspace.diskRefusal(slot, count, lacksRoom);
    return ofWriters ?? refusalUnlessFits(durability.space, bytes, this.#context.here.name);
  }

  /** @param records the number of records written together, including this one. */
  refusal(
    keyspace: Keyspace,
    slot: number,
    key: Uint8Array,
    mutation: Mutation,
    count: ReplicaCount,
    records: number,
  ): Outcome | undefined {
    const { limits, counters } = this.#context;
    const { placement, durability } = keyspace;
    // An expiry makes the record longer.
    if (mutation.kind !== 'delete' && !keyspace.store.memory.hasSpace) return this.#outOfMemory(keyspace);
    if (durability.refusal !== undefined) return durability.refused;
    if (!placement.ownsSlot(slot)) {
      const value = mutation.kind === 'set' ? mutation.value : undefined;
      if (!this.#hints.hasMemoryFor(keyspace, key, value))
        return { status: 'unavailable', reason: NO_MEMORY_FOR_HINTS };
    }
    if (placement.isSingleNode) return undefined;
    const isFull = this.#pending.size > 0 && this.#pending.size + records > limits.maxPendingOperations;
    if (!isFull && placement.writersOf(slot).every(({ alive }) => alive)) return undefined;
    const possible = keyspace.writeQuorum(slot, count);
    if (possible.need === 1 && !placement.isMoving(slot) && !durability.waitsForDisk) return undefined;
    if (isFull) return { status: 'unavailable', reason: `${this.#pending.size} writes are waiting for replicas` };
    for (const [i, peer] of placement.writersOf(slot).entries()) if (peer.alive) possible.add(i, false);
    if (possible.reached) return undefined;
    const fallbacks = this.#fallbacks.reachable(keyspace, slot);
    if (possible.missing <= fallbacks) return undefined;
    counters.unavailable++;
    const nodes = fallbacks > 0 ? 'replicas and fallback replicas' : 'replicas';
    const { have, need } = possible.tally;
    return { status: 'unavailable', reason: `${have + fallbacks} of ${need} ${nodes} are alive` };
  }

  /** The out-of-memory error. If tombstones are the cause, it names the members that block their garbage collection. */
  #outOfMemory({ hasTooManyTombstones, store }: Keyspace): Outcome {
    const unreachablePeers = this.#context.peers.filter(peer => !peer.isSelf && !(peer.linked && peer.alive));
    if (unreachablePeers.length === 0 || !hasTooManyTombstones) return OUT_OF_MEMORY;
    const names = unreachablePeers.map(({ name }) => name).join(', ');
    const cause = `${store.accounts.tombstoneCount} deleted or expired keys stay in memory until ${names} can be reached`;
    const advice = `start the down nodes, or remove them with ${removalCommand(unreachablePeers, this.#context.peers)}`;
    return { status: 'refused', error: `${OUT_OF_MEMORY.error} ${cause}: ${advice}` };
  }
}
