import { WorkingMemory } from '../../../lib/working-memory.ts';
import type { MemberId } from '../../../raft/configuration.ts';
import type { Log } from '../../../raft/log.ts';
import type { ChunkData, SnapshotReader } from '../../../raft/snapshot.ts';
import type { Replica } from '../../machine/replica.ts';
import { SnapshotEncoder } from './snapshot.ts';

/** A snapshot is dropped after this many ticks without progress, unless its transfer can resume. */
const IDLE_TICKS = 200;
/** How long a transfer may stall. A follower whose disk stalls now and then would never finish if it had to start again. */
const STALL_TICKS = 1_200;
/** A follower that has made no progress for this many ticks no longer throttles writes, or holds scarce memory. */
const SLOW_TICKS = 20;
/** A reservation ends after this many ticks between entries, because it keeps the old values of changed keys. */
const RESERVED_TICKS = 20;

interface Reservation {
  readonly index: number;
  readonly snapshots: Map<MemberId, SnapshotEncoder>;
  ticks: number;
}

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
  #reservation: Reservation | undefined;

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
    return Math.min(...this.positions);
  }

  /** The last entry that each follower has, or will have with its snapshot. */
  get positions(): readonly number[] {
    return [...this.#transfers.values()].map(({ snapshot, match }) => Math.max(snapshot.index, match));
  }

  /** Whether a follower lacks its snapshot, and has recently been sent a part of it. */
  get isSending(): boolean {
    return this.#transfers
      .values()
      .some(({ snapshot, match, idleTicks }) => match < snapshot.index && idleTicks < IDLE_TICKS);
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
   * Keeps a state for these voters while a script runs. No snapshot can begin in the middle of an entry, but the script's
   * grants may need a majority that includes one of them. A reservation costs more than a short script, so a recent one
   * is reused.
   *
   * @param index the last applied entry.
   * @param compacted the index of the log's snapshot. An earlier state cannot be sent.
   */
  reserve(index: number, members: readonly MemberId[], compacted: number): void {
    const last = this.#reservation;
    if (last !== undefined && last.index >= compacted && members.every(member => last.snapshots.has(member))) return;
    this.#endReservation();
    const options = { outlivesFlush: true, isRewindable: true };
    const snapshots = new Map(members.map(member => [member, new SnapshotEncoder(index, this.#replica(), options)]));
    this.#reservation = { index, snapshots, ticks: 0 };
  }

  /**
   * Starts the wanted snapshots that have been reserved.
   *
   * @param compacted as for `reserve`.
   * @returns their index; undefined if there were none.
   */
  beginReserved(compacted: number): number | undefined {
    const reservation = this.#reservation;
    if (reservation === undefined || reservation.index < compacted) return undefined;
    const wanted = [...reservation.snapshots].filter(([member]) => this.#wanted.has(member));
    for (const [member, snapshot] of wanted) {
      if (this.#isReserved(member)) this.#wanted.delete(member);
      else this.#begin(member, snapshot);
    }
    return wanted.length > 0 ? reservation.index : undefined;
  }

  get hasReservation(): boolean {
    return this.#reservation !== undefined;
  }

  /** Call this between entries, at most once for each tick. */
  readonly expireReservation = (): void => {
    if (this.#reservation !== undefined && ++this.#reservation.ticks >= RESERVED_TICKS) this.#endReservation();
  };

  /** Transfers that have begun go on. */
  #endReservation(): void {
    for (const [member, snapshot] of this.#reservation?.snapshots ?? []) if (!this.#isReserved(member)) snapshot.end();
    this.#reservation = undefined;
  }

  /** Whether the member is being sent its reserved snapshot. */
  #isReserved(member: MemberId): boolean {
    const snapshot = this.#reservation?.snapshots.get(member);
    return snapshot !== undefined && snapshot === this.#transfers.get(member)?.snapshot;
  }

  /**
   * Drops idle snapshots, except one of the current state: its replacement would have the same index, and the follower
   * could mix the chunks of the two. A reserved one could not be replaced.
   *
   * @param log undefined unless this node is a member.
   */
  tick(
    log: Pick<Log, 'first' | 'applied'> | undefined,
    matchOf: (member: MemberId) => number,
    memory = new WorkingMemory(),
  ): void {
    for (const [member, transfer] of this.#transfers) {
      const match = matchOf(member);
      transfer.idleTicks = match > transfer.match ? 0 : transfer.idleTicks + 1;
      transfer.match = Math.max(transfer.match, match);
      const { index } = transfer.snapshot;
      // The follower has this state, perhaps from another leader, and needs only the log after it.
      if (match >= index) transfer.snapshot.end();
      const canResume = transfer.match < index && log !== undefined && log.first <= index + 1;
      const timeoutTicks = canResume ? STALL_TICKS : IDLE_TICKS;
      const isIdle = transfer.idleTicks >= (transfer.snapshot.fitsIn(memory) ? timeoutTicks : SLOW_TICKS);
      if (isIdle && index !== log?.applied && !this.#isReserved(member)) this.#drop(member);
    }
  }

  /** Ends all snapshots, because their replica is being replaced. */
  clear(): void {
    for (const member of this.#transfers.keys()) this.#drop(member);
    this.#wanted.clear();
    this.#endReservation();
  }

  #drop(member: MemberId): void {
    if (this.#isReserved(member)) this.#reservation!.snapshots.delete(member);
    this.#transfers.get(member)?.snapshot.end();
    this.#transfers.delete(member);
  }
}
