import { DetachedValue } from '../../storage/operations/detached-value.ts';
import { StoredValue } from '../../storage/operations/stored-value.ts';
import { type KnownVersion, newestStampOf } from '../../storage/records/versions.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import type { PendingRead, ReadResult } from './pending-read.ts';
import { NEWER_ELSEWHERE, type WriteCoordinator } from './write-coordinator.ts';

/**
 * Read repair (Dynamo, section 5): a read sends the newest version to the replicas that have reported another one.
 *
 * By default that happens after the reply. With `read-repair: blocking`, a read at R≥2 replies only once R replicas hold
 * its result. While the slot moves, that means R in each replica set, because reads will soon go to the other one.
 * Otherwise a read could return an unacknowledged write that the next read, at other replicas, misses.
 */
export class ReadRepair {
  readonly #context: ReplicationContext;
  readonly #writes: WriteCoordinator;
  readonly #readAgain: (read: PendingRead, reason: string) => void;

  constructor(
    context: ReplicationContext,
    writes: WriteCoordinator,
    readAgain: (read: PendingRead, reason: string) => void,
  ) {
    this.#context = context;
    this.#writes = writes;
    this.#readAgain = readAgain;
  }

  /** Passes the result to the reader, and repairs the replicas before or after that. */
  complete(read: PendingRead, result: ReadResult): void {
    const { keyspace, slot, version } = read.here;
    const { quorum } = read;
    if (version === undefined) return read.done(result);
    if (keyspace.policy.readRepair === 'blocking' && quorum.need > 1) {
      const holders = quorum.holdersOf(version);
      const { need } = read.request;
      const isHeld =
        this.#writes.quorumHeldBy(keyspace, slot, need, holders).reached ||
        (this.#hasWrittenSince(read, version) && this.#writes.hasReplicated(keyspace, version, need));
      if (!isHeld) return this.#repairBeforeReply(read, result, holders);
    }
    read.done(result);
    this.#repairAfterReply(read, version);
  }

  /** Whether the version is a write of this node that is newer than the read, so that the responses may not show it. */
  #hasWrittenSince({ known }: PendingRead, version: KnownVersion): boolean {
    return (
      known !== undefined && version.dot.actor === this.#context.self && newestStampOf(version) > newestStampOf(known)
    );
  }

  #repairBeforeReply(read: PendingRead, result: ReadResult, holders: number): void {
    const { keyspace, slot, key, ref, hasString } = read.here;
    const found = hasString ? new StoredValue().at(keyspace.store, ref) : undefined;
    const repaired = { found: found && DetachedValue.copyOf(found, true) };
    const waitedMs = this.#context.timers.waitedMs(read.startedMs, this.#context.clock.monotonicMs());
    this.#writes.ensureHeld(keyspace, slot, key, read.request.need, holders, waitedMs, {
      complete: outcome => {
        if (outcome === NEWER_ELSEWHERE) return this.#readAgain(read, 'the key changes faster than replicas can agree');
        if (outcome.status === 'written') return read.done({ ...result, repaired });
        const reason = outcome.status === 'unavailable' ? outcome.reason : 'the disk of a replica refuses writes';
        read.done({ ...result, status: 'unavailable', reason });
      },
    });
  }

  #repairAfterReply(read: PendingRead, found: KnownVersion): void {
    const { here, quorum } = read;
    const stale = quorum.staleOwners(found);
    if (stale.length === 0) return;
    const { keyspace, slot, key, ref } = here;
    // If this node has written the key since the read began, the replicas have already been sent that write.
    if (ref === 0 || keyspace.store.records.newestStampOf(ref) !== newestStampOf(found)) return;
    if (this.#hasWrittenSince(read, found)) return;
    this.#context.counters.readRepairs += stale.length;
    this.#writes.repair(
      keyspace,
      slot,
      key,
      keyspace.store.records.read(ref),
      stale.map(({ peer }) => peer),
    );
  }
}
