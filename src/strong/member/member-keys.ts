import type { SnapshotChunk, SnapshotMeta } from '../../raft/snapshot.ts';
import type { RecordJournal } from '../../storage/observers.ts';
import type { Generation } from '../machine/generation.ts';
import type { Replica } from '../machine/replica.ts';
import type { StateMachine } from '../machine/state-machine.ts';
import type { ReplicaDisk } from './persistence/replica-disk.ts';
import { SnapshotInstaller } from './snapshot/install-snapshot.ts';
import { OutgoingSnapshots } from './snapshot/outgoing-snapshots.ts';

const NO_JOURNAL: RecordJournal = { recordStored() {}, recordRemoved() {}, slotDropped() {}, cleared() {} };

interface IncomingReplica {
  readonly machine: StateMachine;
  readonly installer: SnapshotInstaller;
}

/**
 * A member's state machine, and the snapshots that leave or replace it. One from the leader takes three steps:
 *
 *     beginSnapshot → addChunk … → loadSnapshot, once it is durable
 */
export class MemberKeys {
  machine: StateMachine;
  /** Undefined if this node keeps the keyspace in memory. */
  disk: ReplicaDisk | undefined;
  readonly outgoing = new OutgoingSnapshots(() => this.machine.replica);
  readonly #makeMachine: () => StateMachine;
  /** The snapshot that is being received. */
  #incoming: IncomingReplica | undefined;
  /** An installed snapshot, until it is durable and replaces the state machine. */
  #received: { readonly meta: SnapshotMeta; readonly machine: StateMachine } | undefined;
  /** Replicas that were given up, until their memory is back with the operating system. */
  #released: readonly Replica[] = [];

  constructor(makeMachine: () => StateMachine) {
    this.#makeMachine = makeMachine;
    this.machine = makeMachine();
  }

  /** The memory that another member would need; 0 without keys, so that any node has room for a new shard. */
  get usedBytes(): number {
    const { keyCount, usedBytes } = this.machine.databases;
    return keyCount === 0 ? 0 : usedBytes;
  }

  /** What the keys take on the disk, or would with the changes that it has no space for. */
  get storedBytes(): number {
    const gate = this.disk?.gate;
    return Math.max(this.usedBytes, gate?.isClosed ? gate.savedBytes + gate.unsavedBytes : 0);
  }

  /** Whether the disk lacks applied entries, which the log must therefore keep. */
  get isUnsaved(): boolean {
    return this.disk !== undefined && this.disk.gate.state !== 'saved';
  }

  get incomingBytes(): number {
    return this.#incoming?.machine.databases.usedBytes ?? 0;
  }

  get isReceiving(): boolean {
    return this.#incoming !== undefined;
  }

  get hasReceived(): boolean {
    return this.#received !== undefined;
  }

  /** Starts to receive a snapshot, in place of an unfinished one. */
  beginSnapshot(): void {
    this.#release(this.#incoming?.machine);
    // The snapshot includes them.
    if (this.disk?.gate.isClosed) this.disk.discardChanges();
    const machine = this.#makeMachine();
    this.disk?.persist(machine.replica, this.disk.otherSide);
    const installer = new SnapshotInstaller(machine.replica, (position, page, content) =>
      this.disk?.putIncoming(position, page, content),
    );
    this.#incoming = { machine, installer };
  }

  addChunk({ snapshot, data, isLast }: SnapshotChunk, generation: Generation): void {
    const { machine, installer } = this.#incoming!;
    installer.add(data);
    // Backpressure: the chunk is acknowledged once it is on disk.
    this.disk?.log.awaitDisk();
    if (!isLast) return;
    this.#incoming = undefined;
    this.disk?.putState(snapshot.index, machine.replica, generation, this.disk.otherSide);
    this.#received = { meta: snapshot, machine };
  }

  /** Replaces the state machine by the received snapshot. @returns its index. */
  loadSnapshot(): number {
    const { machine, meta } = this.#received!;
    this.#replaceMachine(machine);
    this.#received = undefined;
    return meta.index;
  }

  abandonSnapshot(): void {
    this.#release(this.#received?.machine);
    this.#release(this.#incoming?.machine);
    this.#received = undefined;
    this.#incoming = undefined;
  }

  /** Replaces the state machine by an empty one, so that key versions too are rebuilt from the log. */
  discard(): void {
    this.#replaceMachine(this.#makeMachine());
  }

  #replaceMachine(machine: StateMachine): void {
    this.outgoing.clear();
    this.#release(this.machine);
    this.machine = machine;
  }

  /** Frees a machine's memory now, since the garbage collector may take long to do so. The disk is not affected. */
  #release(machine: StateMachine | undefined): void {
    if (machine === undefined) return;
    const { replica } = machine;
    machine.searches.abort();
    machine.indexes.dispose();
    replica.setJournals(() => NO_JOURNAL);
    for (const dataset of replica.databases.all) dataset.clear();
    this.#released = [...this.#released, replica];
  }

  /** One step of returning the memory of released replicas. */
  freeReleased(): void {
    if (this.#released.length === 0) return;
    this.#released = this.#released.filter(({ databases }) => {
      const reservedBytes = (): number => databases.sum(dataset => dataset.reservedBytes);
      const before = reservedBytes();
      for (const dataset of databases.all) dataset.compact();
      return reservedBytes() < before;
    });
  }

  get hasMemoryToFree(): boolean {
    if (this.#released.length > 0 || this.outgoing.hasReservation) return true;
    return this.machine.databases.all.some(({ collections }) => collections.pages.hasReleased);
  }

  /** One step of reclaiming memory and obsolete pages on disk. Call this between entries. */
  compact(): void {
    // While a snapshot is being installed, the state machine is not the one on disk.
    if (this.isReceiving || this.hasReceived) return;
    for (const dataset of this.machine.databases.all) dataset.compact();
    this.machine.indexes.compact();
    this.disk?.compact(this.machine.databases);
  }
}
