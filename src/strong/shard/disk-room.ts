import type { Peer } from '../../cluster/peers/peer.ts';
import type { Durability } from '../../engine-host/durability.ts';
import { diskFullOn } from '../../storage/operations/outcome.ts';
import { HANDOVER_MARGIN_BYTES } from '../member/member-space.ts';
import type { GroupView } from './group-view.ts';

/** What the voters have reported. */
interface Reports {
  /** The room of the other voters, descending. */
  readonly others: readonly number[];
  /** What the other voters of the best majority with this node can rewrite. */
  readonly rewriteBytes: number;
  readonly majority: number;
  readonly isVoter: boolean;
  readonly leader: Peer | undefined;
}

/**
 * The largest write that may grow a Raft group's data. A majority of the voters needs disk space for it. So does the
 * leader, unless it can hand over to them. A voter that is down has no room, and one that reports none has no limit.
 */
export class DiskRoom {
  readonly #view: GroupView;
  readonly #disk: Durability;
  /** Cached until the next tick, to keep writes cheap. */
  #reports: Reports | undefined;

  constructor(view: GroupView, disk: Durability) {
    this.#view = view;
    this.#disk = disk;
  }

  get bytes(): number {
    if (!this.#disk.isOnDisk) return Number.POSITIVE_INFINITY;
    this.#reports ??= this.#collect();
    const { others, majority, isVoter, leader } = this.#reports;
    const own = this.#disk.space.roomBytes;
    const withOwn = isVoter ? Math.min(own, majority > 1 ? (others[majority - 2] ?? 0) : own) : 0;
    const ofMajority = Math.max(withOwn, others[majority - 1] ?? 0);
    const ofLeader = leader === undefined ? ofMajority : leader.isSelf ? own : leader.diskRoomBytes;
    return ofMajority > ofLeader + HANDOVER_MARGIN_BYTES ? ofMajority : Math.min(ofMajority, ofLeader);
  }

  /** On the leader: `SpaceAccount.rewriteBytes` of itself, and of enough others for a majority. */
  get rewriteBytes(): number {
    this.#reports ??= this.#collect();
    return Math.min(this.#disk.space.rewriteBytes, this.#reports.rewriteBytes);
  }

  /** The `MISCONF` error for a write that exceeds `bytes`. It names the voters with the least room. */
  get error(): string {
    const { bytes } = this;
    const roomOf = (peer: Peer): number => (peer.isSelf ? this.#disk.space.roomBytes : peer.diskRoomBytes);
    const full = this.#view.voters().filter(peer => roomOf(peer) <= bytes);
    return diskFullOn(full.map(({ name }) => name)).error;
  }

  tick(): void {
    this.#reports = undefined;
  }

  #collect(): Reports {
    const voters = this.#view.voters();
    const majority = (this.#view.voterCount >>> 1) + 1;
    const connected = voters.filter(({ isConnected }) => isConnected);
    // Without a majority, space is not the problem.
    if (connected.length < majority)
      return {
        others: [Number.POSITIVE_INFINITY],
        rewriteBytes: Number.POSITIVE_INFINITY,
        majority: 1,
        isVoter: false,
        leader: undefined,
      };
    const peers = connected.filter(({ isSelf }) => !isSelf);
    const others = descending(peers.map(({ diskRoomBytes }) => diskRoomBytes));
    const rewriteBytes =
      descending(peers.map(({ diskRewriteBytes }) => diskRewriteBytes))[majority - 2] ?? Number.POSITIVE_INFINITY;
    return { others, rewriteBytes, majority, isVoter: others.length < connected.length, leader: this.#view.leaderPeer };
  }
}

/** Sorts in place. A subtraction would fail for infinite numbers. */
function descending(numbers: number[]): readonly number[] {
  return numbers.sort((a, b) => Number(a < b) - Number(a > b));
}
