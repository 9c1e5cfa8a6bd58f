import type { MemberId } from '../../../raft/configuration.ts';
import type { Log } from '../../../raft/log.ts';
import type { ChunkData, SnapshotReader } from '../../../raft/snapshot.ts';
import type { Replica } from '../replica.ts';
import { SnapshotEncoder } from './snapshot.ts';

/** A snapshot is dropped after this many ticks without progress, unless its transfer can resume. */
const IDLE_TICKS = 200;
/** How long a transfer may stall. A follower whose disk stalls now and then would never finish if it had to start again. */
const STALL_TICKS = 1_200;
/** A follower that has made no progress for this many ticks no longer throttles writes. */
const SLOW_TICKS = 20;

interface Transfer {
  readonly snapshot: SnapshotEncoder;
  idleTicks: number;
  /** The follower's match index. */
  match: number;
}

/**
 * The snapshots that a leader sends to followers whose next entries have been compacted. Each follower gets its own.
 */
export class OutgoingSnapshots implements SnapshotReader {
  readonly #replica: () => Replica;
  readonly #transfers = new Map<MemberId, Transfer>();
  readonly #wanted = new Set<MemberId>();
  readonly #reserved = new Map<MemberId, SnapshotEncoder>();

  constructor(replica: () => Replica) {
    this.#replica = replica;
  }

  /** Whether a follower needs a new snapshot. */
  get isSnapshotNeeded(): boolean {
    return this.#wanted.size > 0;
  }

  /**
   * The entries after this index must stay in the log, because followers need them next. Infinite without snapshots.
   */
  get retainAfterIndex(): number {
    return Math.min(...[...this.#transfers.values()].map(({ snapshot, match }) => Math.max(snapshot.index, match)));
  }

  /** The fraction that the slowest follower has been sent. Undefined if no transfer is making progress. */
  get progress(): number | undefined {
    const reading = [...this.#transfers.values()].filter(({ idleTicks }) => idleTicks < SLOW_TICKS);
    return reading.length === 0 ? undefined : Math.min(...reading.map(({ snapshot }) => snapshot.progress));
  }

  read(index: number, offset: number, maxBytes: number, to: MemberId): ChunkData | undefined {
    const transfer = this.#transfers.get(to);
    const chunk = transfer?.snapshot.index === index ? transfer.snapshot.read(offset, maxBytes) : undefined;
    if (chunk === undefined) this.#wanted.add(to);
    else transfer!.idleTicks = 0;
    return chunk;
  }

  /** Starts the wanted snapshots. @param index the last applied entry. */
  begin(index: number): void {
    for (const member of this.#wanted) this.#begin(member, new SnapshotEncoder(index, this.#replica()));
  }

  #begin(member: MemberId, snapshot: SnapshotEncoder): void {
    this.#drop(member);
    this.#transfers.set(member, { snapshot, idleTicks: 0, match: 0 });
    this.#wanted.delete(member);
  }

  /**
   * Keeps the current state for these voters while a script runs. No snapshot can begin in the middle of an entry, but
   * the script's grants may need a majority that includes one of them.
   */
  reserve(index: number, members: readonly MemberId[]): void {
    for (const member of members)
      this.#reserved.set(member, new SnapshotEncoder(index, this.#replica(), { outlivesFlush: true }));
  }

  /** Starts the wanted snapshots that have been reserved. @returns whether there were any. */
  beginReserved(): boolean {
    const members = [...this.#reserved.keys()].filter(member => this.#wanted.has(member));
    for (const member of members) {
      this.#begin(member, this.#reserved.get(member)!);
      this.#reserved.delete(member);
    }
    return members.length > 0;
  }

  endReserved(): void {
    for (const snapshot of this.#reserved.values()) snapshot.end();
    this.#reserved.clear();
  }

  /**
   * Drops idle snapshots, except one of the current state: its replacement would have the same index, and the follower
   * could mix the chunks of the two.
   *
   * @param log undefined unless this node is a member.
   */
  tick(log: Pick<Log, 'first' | 'applied'> | undefined, matchOf: (member: MemberId) => number): void {
    for (const [member, transfer] of this.#transfers) {
      const match = matchOf(member);
      transfer.idleTicks = match > transfer.match ? 0 : transfer.idleTicks + 1;
      transfer.match = Math.max(transfer.match, match);
      const { index } = transfer.snapshot;
      // The follower has this state, perhaps from another leader, and needs only the log after it.
      if (match >= index) transfer.snapshot.end();
      const canResume = transfer.match < index && log !== undefined && log.first <= index + 1;
      if (transfer.idleTicks >= (canResume ? STALL_TICKS : IDLE_TICKS) && index !== log?.applied) this.#drop(member);
    }
  }

  /** Ends all snapshots, because their replica is being replaced. */
  clear(): void {
    for (const member of this.#transfers.keys()) this.#drop(member);
    this.#wanted.clear();
    this.endReserved();
  }

  #drop(member: MemberId): void {
    this.#transfers.get(member)?.snapshot.end();
    this.#transfers.delete(member);
  }
}
