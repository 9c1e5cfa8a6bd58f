import type { RegisteredCommand } from '../../../commands/core/registered-command.ts';
import { commandsOf } from '../../../commands/execution/command-lookup.ts';
import type { Durability } from '../../../engine-host/durability.ts';
import { awaitsSpace, SpaceWaits } from '../../../engine-host/space-waits.ts';
import { bytesOf, type Request, type StrongRequest } from '../../../engine-host/strong-request.ts';
import { DISK_COPIES } from '../../../lib/copy-factors.ts';
import { nodeOfActor } from '../../../lib/identifier.ts';
import { sum } from '../../../lib/sum.ts';
import type { DiskLimits } from '../../../types/dataset/disk-quota.ts';
import type { Group } from '../../member/group.ts';
import { HANDOVER_MARGIN_BYTES } from '../../member/member-space.ts';
import { MAX_UNCOMMITTED_BYTES, RESERVE_BATCH_BYTES } from '../../member/request-size.ts';
import { DiskRoom } from '../disk-room.ts';
import type { GroupView } from '../group-view.ts';

/** Each node has one or two batches in flight. */
const MAX_HELD = 64;

/** Far more than the entry of a flush. */
const FLUSH_BYTES = 8 << 10;

/** What an entry may write however full the disks are, so that elements can be removed from large collections. */
const MIN_WRITE_BYTES = 256 << 10;

/**
 * Admits the writes of a shard by the disk space of its voters (decision 0060). A request is judged by its size before it
 * is logged. What it writes besides is known only once it runs, so the entry carries `limits` for that.
 *
 *     ample   no entry could use up the space, so it has no limits
 *     tight   a command is refused if it would write more than there is
 *     full    there is no room: growth is refused, and other writes have the margin
 */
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
  errorOf(request: StrongRequest, bytes: number): string | undefined {
    const { mayGrow, isAdmitted, isRead } = request;
    if (!isAdmitted && !isRead && this.room.bytes === 0 && this.#takesLastSpace(request)) return this.room.error;
    // Another voter may have space for a deletion that this one lacks, unless this is the leader and none has room.
    const isLeftToOthers = !mayGrow && bytes <= RESERVE_BATCH_BYTES && (isRead || !this.#group.leads);
    if (isLeftToOthers || isAdmitted || bytes < this.room.bytes) return undefined;
    const { space } = this.#durability;
    return mayGrow || !(space.fits(bytes) || space.isReclaiming) ? this.room.error : undefined;
  }

  /**
   * The last of the space is for what empties the node. A script may grow the data after a first write that does not. And
   * while the log cannot be compacted, even polls of an empty queue use it up, or deletions of missing keys.
   */
  #takesLastSpace(request: Request): boolean {
    const { space } = this.#durability;
    if (space.fits(RESERVE_BATCH_BYTES)) return false;
    const commands = commandsOf(request).filter(command => command !== undefined);
    const isFlush = ({ isWrite, definition: { scope } }: RegisteredCommand): boolean =>
      isWrite && (scope === 'keyspace' || scope === 'all-keyspaces');
    const mayDelete = !this.#group.keys.isUnsaved || space.fits(FLUSH_BYTES);
    return !commands.every(command => isFlush(command) || (mayDelete && command.definition.keyFlags?.includes('RM')));
  }

  /**
   * On the leader: the limits of the next entry; undefined while space is ample. The growth of entries that are not saved
   * yet counts against them, because they start from the size of the saved keys.
   */
  get limits(): DiskLimits | undefined {
    const { keys, memberLimits } = this.#group;
    const roomBytes = this.room.bytes;
    const savedBytes = keys.disk?.gate.savedBytes ?? 0;
    // An entry writes at most all keys again, and new data counts as working memory.
    if (DISK_COPIES * roomBytes >= savedBytes + memberLimits.least.totalBytes) return undefined;
    return { datasetBytes: savedBytes + roomBytes, writeBytes: Math.max(this.room.rewriteBytes, MIN_WRITE_BYTES) };
  }

  /** Whether requests that have waited must be routed and admitted again, because the space has changed or not come. */
  mustReconsider(requests: readonly Request[]): boolean {
    const bytes = sum(requests.map(bytesOf)) + this.#delayedBytes;
    return this.prefersOtherVoter(requests) || awaitsSpace(this.#durability.space, bytes);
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
    const bytes = bytesOfBatch() + this.#delayedBytes;
    if (!awaitsSpace(this.#durability.space, bytes) || this.#durability.refusal !== undefined) return false;
    this.#held.add(this.#durability, bytes, run);
    return true;
  }

  /** The changes of earlier batches that wait for reclaimed space, in the units of `SpaceAccount`. */
  get #delayedBytes(): number {
    const gate = this.#group.keys.disk?.gate;
    return gate?.state === 'delayed' ? gate.unsavedBytes / DISK_COPIES : 0;
  }

  /** Whether a batch waits for the disk, so that requests should not time out. */
  get isWaiting(): boolean {
    return this.#held.length > 0;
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
