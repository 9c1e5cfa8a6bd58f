import { randomElement, randomFraction } from '../../lib/random.ts';
import type { Target } from '../faults/nemesis.ts';
import { areSpread } from '../regions/voter-spread.ts';
import { connect, disconnect } from '../simulated-client.ts';
import { regionAt } from '../world/regions.ts';
import { indexOf, nameOf, type SimProcess } from '../world/sim-process.ts';
import type { VirtualWorld } from '../world/virtual-world.ts';
import { type ShardReplica, shardsAt } from './shards/shard-replicas.ts';

/** The number of replicas of a simulated keyspace. */
export const VOTERS = 3;
/** A voter must have been current for 30 s before the leadership moves to it. */
const RETURN_BOUND_MS = 90_000;

/** The Raft group of a strong keyspace, as the nemesis sees it. */
export class RaftTarget implements Target {
  /** The times at which a leader's process terminated. */
  readonly leadersEndedMs: number[] = [];
  readonly #world: VirtualWorld;
  /**
   * Without disks: the index that all members must apply before the next crash. Undefined from a crash until all nodes
   * are up and there is a leader.
   */
  #caughtUpAt: number | undefined = 0;

  constructor(world: VirtualWorld) {
    this.#world = world;
  }

  leader(): number | undefined {
    return this.leadingReplica()?.process.index;
  }

  protected leadingReplica(): ShardReplica | undefined {
    const process = latestLeaderView(this.#world.machines.running())?.process;
    return process && { process, group: shardsAt(this.#world, process)!.root.group };
  }

  /**
   * Without disks a Raft member dies with its process, so the group must have replaced the last one lost: all voters
   * are up, and have applied beyond the commit index at that node's return.
   */
  mayLoseOne(): boolean {
    const { machines, drives } = this.#world;
    if (drives !== undefined) return true;
    const view = latestLeaderView(machines.running());
    if (view === undefined || machines.running().length < machines.count) return false;
    const { members, commit } = view;
    this.#caughtUpAt ??= commit;
    const caughtUpAt = this.#caughtUpAt;
    return (
      machines.mayLoseOne() &&
      members.length === Math.min(VOTERS, machines.count) &&
      new Set(members.map(({ node }) => node)).size === members.length &&
      members.every(({ isVoter, applied }) => isVoter && applied > caughtUpAt)
    );
  }

  /** Advances time until the voters are spread over the regions, and the leader is in this one. */
  awaitLeaderIn(region: string): void {
    const world = this.#world;
    let state = 'there is no leader';
    const hasReturned = (): boolean => {
      const view = latestLeaderView(world.machines.running());
      if (view === undefined) return false;
      const voters = view.members.filter(({ isVoter }) => isVoter).map(({ node }) => node);
      state = `${view.leader} leads ${voters.join(' ')}`;
      return regionAt(world.regions, view.process.index) === region && areSpread(world, voters.map(indexOf));
    };
    if (world.passUntil(hasReturned, RETURN_BOUND_MS) !== undefined) return;
    world.report({
      kind: 'not-settled',
      what: `${RETURN_BOUND_MS} ms after the faults ${state}; leader-region is ${region}`,
    });
  }

  /** From now on, makes the leader transfer its leadership to a random voter at random times. */
  transferEvery(meanMs: number): void {
    const { time, random } = this.#world;
    time.in(2 * meanMs * randomFraction(random), () => {
      const { process, group } = this.leadingReplica() ?? {};
      const target = randomElement(random, group?.configuration?.voters ?? []);
      if (target !== undefined) process!.enter(() => group!.transferLeadership(target));
      this.transferEvery(meanMs);
    });
  }

  ending(index: number): void {
    this.#caughtUpAt = undefined;
    if (this.leader() !== index) return;
    this.#world.log(`${nameOf(index)} is the leader`);
    this.leadersEndedMs.push(this.#world.time.nowMs);
  }
}

/** A Raft group as `COTERIE GROUPS` shows it. */
interface GroupView {
  /** The process that was queried. */
  readonly process: SimProcess;
  /** The name of a node; empty if there is no leader. */
  readonly leader: string;
  readonly term: number;
  readonly commit: number;
  readonly members: readonly MemberView[];
}

interface MemberView {
  readonly node: string;
  readonly isVoter: boolean;
  readonly applied: number;
}

type Fields = ReadonlyMap<string, unknown>;

/** Queries all nodes. @returns the view of the leader with the highest term, or undefined if there is none. */
function latestLeaderView(processes: readonly SimProcess[]): GroupView | undefined {
  const views = processes.flatMap(process => {
    const view = queryGroup(process);
    return view?.leader === process.name ? [view] : [];
  });
  return views.sort((a, b) => b.term - a.term)[0];
}

/** @returns undefined when the node is paused or has no group. */
function queryGroup(process: SimProcess): GroupView | undefined {
  if (process.isPaused) return undefined;
  const link = connect(process);
  process.enter(() => link.connection!.request([Buffer.from('COTERIE'), Buffer.from('GROUPS')]));
  disconnect(link);
  const [groups] = link.replies;
  if (!Array.isArray(groups) || groups.length === 0) return undefined;
  const group = toFields(groups[0]);
  return {
    process,
    leader: String(group.get('leader')),
    term: Number(group.get('term')),
    commit: Number(group.get('commit')),
    members: (group.get('members') as unknown[]).map(toFields).map(member => ({
      node: String(member.get('node')),
      isVoter: member.get('voter') === 'yes',
      applied: Number(member.get('applied')),
    })),
  };
}

/** Parses a RESP2 map: alternating names and values. */
function toFields(reply: unknown): Fields {
  const items = reply as unknown[];
  return new Map(items.flatMap((name, i) => (i % 2 === 0 ? [[String(name), items[i + 1]]] : [])));
}
