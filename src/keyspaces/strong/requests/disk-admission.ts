import { commandsOf } from '../../../commands/execution/command-lookup.ts';
import { DISK_COPIES } from '../../../lib/copy-factors.ts';
import { nodeOfActor } from '../../../lib/identifier.ts';
import { sum } from '../../../lib/sum.ts';
import { NO_WORKING_LIMITS, type WorkingLimits } from '../../../lib/working-memory.ts';
import { slotOf } from '../../../protocol/redis/slots.ts';
import { errorReply } from '../../../protocol/resp/encoded-reply.ts';
import { NO_RECORD, type RecordStore } from '../../../storage/record-store.ts';
import { WorkingMemoryError } from '../../../types/dataset/command-memory.ts';
import { STORED_COPIES } from '../../../types/dataset/require-memory.ts';
import type { Durability } from '../../durability.ts';
import { awaitsSpace, SpaceWaits } from '../../space-waits.ts';
import { bytesOf, type Request, type StrongRequest } from '../../strong-request.ts';
import { DiskRoom } from '../group/disk-room.ts';
import type { Group } from '../group/group.ts';
import type { GroupView } from '../group/group-view.ts';
import { HANDOVER_MARGIN_BYTES } from '../group/member-space.ts';
import { MAX_ENTRY_BYTES, MAX_UNCOMMITTED_BYTES, RESERVE_BATCH_BYTES } from '../group/request-size.ts';

/** Each node has one or two batches in flight. */
const MAX_HELD = 64;

/**
 * The disks never limit working memory to less than this. Reads and deletions may share an entry with a limited
 * command.
 */
const MIN_WORKING_BYTES = 16 << 20;

/** The commands that may store far more than their arguments. */
const AMPLIFYING =
  /^(append|setrange|setbit|bitfield|bitop|copy|sort|restore|.*store|georadius|georadiusbymember|json\..*|bf\..*|eval|evalsha|fcall)$/;

/** With this much room, it is not worth looking up how large the values are that a command logs again. */
const AMPLE_ROOM_BYTES = 2 ** 30;

/** The commands that log the record of their first key again, without growing the data. */
const REWRITING = /^(p?expire|p?expireat|persist|getex|rename|renamenx|move)$/;

/** Admits the writes of a shard by the disk space of its voters. */
export class DiskAdmission {
  readonly room: DiskRoom;
  readonly #group: Group;
  readonly #view: GroupView;
  readonly #durability: Durability;
  readonly #held = new SpaceWaits();

  constructor(group: Group, view: GroupView, durability: Durability) {
    this.room = new DiskRoom(view, durability);
    this.#group = group;
    this.#view = view;
    this.#durability = durability;
  }

  /** The error if the request may grow the data beyond the room, or is so large that its entry would block others. */
  errorOf(request: StrongRequest, ownBytes: number): string | undefined {
    const { mayGrow, isAdmitted } = request;
    const bytes = ownBytes + this.rewrittenBy(request);
    // Another voter may have space for a deletion that this one lacks, unless this is the leader and none has room.
    const isLeftToOthers = !mayGrow && bytes <= RESERVE_BATCH_BYTES && (request.isRead || !this.#group.leads);
    if (isLeftToOthers || isAdmitted || bytes < this.room.bytes) return undefined;
    const { space } = this.#durability;
    return mayGrow || !(space.fits(bytes) || space.isReclaiming) ? this.room.error : undefined;
  }

  /**
   * What the values count for that the request logs again, by this node's replica. As in `refusalOfRewrites`, one copy.
   */
  rewrittenBy(request: Request): number {
    if (this.#durability.space.roomBytes >= AMPLE_ROOM_BYTES) return 0;
    const { all } = this.#group.machine.databases;
    const keys = commandsOf(request).flatMap((command, i) =>
      REWRITING.test(command?.fullName ?? '') ? (request.commands[i]![1] ?? []) : [],
    );
    // A transaction may select any database.
    return sum(keys.flatMap(key => all.map(({ store }) => storedBytesOf(store, key)))) / DISK_COPIES;
  }

  /** Whether requests that have waited must be routed and admitted again, because the space has changed or not come. */
  mustReconsider(requests: readonly Request[]): boolean {
    const { space } = this.#durability;
    if (this.prefersOtherVoter(requests) || awaitsSpace(space, this.bytesWrittenBy(requests))) return true;
    const bytes = sum(requests.map(request => this.rewrittenBy(request)));
    return bytes > RESERVE_BATCH_BYTES && !space.fits(bytes);
  }

  /**
   * Whether this follower may fill up before it has applied the requests, while a majority commits them. It could then
   * not tell their outcome. Its room must also take the entries before them, which it has not seen yet.
   */
  prefersOtherVoter(requests: readonly Request[]): boolean {
    if (this.#group.leads) return false;
    const { roomBytes } = this.#durability.space;
    return roomBytes < this.room.bytes && roomBytes <= MAX_UNCOMMITTED_BYTES + sum(requests.map(bytesOf));
  }

  /** Delays a batch while the disk reclaims space for it. @returns false if the caller should run it now. */
  holds(bytesOfBatch: () => number, run: () => void): boolean {
    if (!this.#durability.isOnDisk || this.#held.length >= MAX_HELD) return false;
    const bytes = bytesOfBatch();
    if (!awaitsSpace(this.#durability.space, bytes) || this.#durability.refusal !== undefined) return false;
    this.#held.add(this.#durability, bytes, run);
    return true;
  }

  /** The most that the requests may write, as far as the disk may be short of that. */
  bytesWrittenBy(requests: readonly Request[]): number {
    const bytes = sum(requests.map(request => bytesOf(request) + this.rewrittenBy(request)));
    if (this.workingLimitsOf(requests) === undefined) return bytes;
    return Math.max(bytes, Math.min(this.#durability.space.roomBytes, MAX_ENTRY_BYTES));
  }

  /** Whether a batch waits for the disk, so that requests should not time out. */
  get isWaiting(): boolean {
    return this.#held.length > 0;
  }

  /**
   * What `APPEND`, `COPY` or a script stores is known only once it runs, on every replica. But it declares that as
   * working memory first, so the entry's limit on that also bounds what it writes.
   */
  workingLimitsOf(requests: readonly Request[]): WorkingLimits | undefined {
    const totalBytes = this.#workingBytes;
    return totalBytes !== undefined && requests.some(mayAmplify) ? { ...NO_WORKING_LIMITS, totalBytes } : undefined;
  }

  /** The working memory that the disks allow; undefined unless that is less than the members have. */
  get #workingBytes(): number | undefined {
    const bytes = Math.max(MIN_WORKING_BYTES, STORED_COPIES * this.room.bytes);
    return bytes < this.#group.memberLimits.least.totalBytes ? bytes : undefined;
  }

  /** Replicas know only limits on memory. Replaces their `OOM` error if the limit has come from the disks. */
  explain(request: StrongRequest, reply: Buffer): Buffer {
    const error = reply.toString('latin1', 1, 100);
    if (!error.startsWith('OOM') || this.room.bytes === Number.POSITIVE_INFINITY) return reply;
    const limitBytes = WorkingMemoryError.limitIn(error);
    const { totalBytes, heapBytes } = this.#group.memberLimits.least;
    const isByDisk =
      limitBytes === undefined
        ? request.isOutOfSpace
        : this.#workingBytes !== undefined && limitBytes < totalBytes && limitBytes !== heapBytes;
    return isByDisk ? errorReply(this.room.error) : reply;
  }

  tick(): void {
    this.room.tick();
    this.#held.tick();
  }

  /** A leader that lacks room transfers the leadership, if a majority of the voters has more. */
  handOver(): void {
    const { raft, leads, configuration, space } = this.#group;
    const { roomBytes } = this.#durability.space;
    if (!leads || roomBytes > space.refusedBytes || this.room.bytes <= roomBytes + HANDOVER_MARGIN_BYTES) return;
    const roomy = this.#view.reachableOthers().filter(({ diskRoomBytes }) => diskRoomBytes >= this.room.bytes);
    const [next] = configuration!.voters
      .filter(id => roomy.some(({ name }) => name === nodeOfActor(id)))
      .sort((a, b) => raft!.matchOf(b) - raft!.matchOf(a));
    // Writes pause until the target has the whole log.
    if (next === undefined || raft!.matchOf(next) < raft!.log.commit) return;
    if (this.#group.transferLeadership(next)) space.refusedBytes = 0;
  }
}

function storedBytesOf(store: RecordStore, key: Buffer): number {
  const ref = store.find(slotOf(key), store.hashOf(key), key);
  return ref === NO_RECORD ? 0 : store.records.valueLength(ref);
}

function mayAmplify(request: Request): boolean {
  return commandsOf(request).some(
    command => command !== undefined && (command.mayGrow || command.isOnScripts) && AMPLIFYING.test(command.fullName),
  );
}
