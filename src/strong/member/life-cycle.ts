import { assert } from '../../lib/assert.ts';
import { Configuration, type MemberId } from '../../raft/configuration.ts';
import type { Entry } from '../../raft/entry.ts';
import type { RaftMember } from '../../raft/host/raft-member.ts';
import { BOOTSTRAP_TERM } from '../../raft/snapshot.ts';
import { compareGenerations, FIRST_GENERATION, type Generation } from '../machine/generation.ts';
import type { BatchResult } from '../machine/requests/batch.ts';
import type { Applier } from './applier.ts';
import type { GroupVersion } from './group-version.ts';
import { snapshotAt } from './log-compaction.ts';
import type { MemberKeys } from './member-keys.ts';
import type { GroupStatus } from './messages.ts';

interface EndingMember
  extends Pick<RaftMember<BatchResult>, 'raft' | 'id' | 'failProposals' | 'failReads' | 'bootstrapWith'> {
  lastApplied: number;
  readonly actor: string;
  readonly leads: boolean;
  readonly hasDiscardedKeys: boolean;
  readonly keys: MemberKeys;
  readonly applier: Applier;
  readonly versions: GroupVersion;
  loadSnapshot(): void;
  end(nextId: MemberId): void;
}

interface NextGeneration {
  readonly generation: Generation;
  readonly prepare: () => void;
}

/**
 * How this node's member ends, and what becomes of its keys.
 *
 *     the leader has removed it     dropMember        they are deleted
 *     a newer generation exists     setMemberAside    they get the rest of the log, and stay in a copy on disk
 *     the majority is lost          rebootstrap       they get the rest of the log, and start the next generation
 */
export class LifeCycle {
  generation = FIRST_GENERATION;
  readonly #member: EndingMember;
  readonly #keys: MemberKeys;
  /** The generation that `rebootstrap` is about to start. */
  #nextGeneration: NextGeneration | undefined;
  #isSettingAside = false;
  /** How many member ids this process has retired. */
  #endedMembers = 0;

  constructor(member: EndingMember) {
    this.#member = member;
    this.#keys = member.keys;
  }

  /** Whether this node still has the former member's keys. A new member would overwrite them. */
  get isSettingAside(): boolean {
    return this.#isSettingAside;
  }

  /** Whether `rebootstrap` is still applying the log. */
  get isBootstrapping(): boolean {
    return this.#nextGeneration !== undefined;
  }

  /**
   * Handles the leader's list of members. A removed member deletes its data. If the node is added again it has a new
   * id, because the old member's acknowledgements must not count for an empty log.
   */
  learnMembers({ term, isSettled, members }: GroupStatus): void {
    const { raft, id: self, leads } = this.#member;
    const isRemoved = isSettled && !members.some(({ id }) => id === self);
    if (raft === undefined || !isRemoved || term < raft.term || leads) return;
    // Finishing a long entry at once would block the node. The leader sends the list again.
    if (!this.#member.applier.isAdvancing) this.dropMember();
  }

  /**
   * Handles the generation of an incoming message, and adopts a newer one. @returns false if the message is obsolete.
   */
  isCurrent(generation: Generation): boolean {
    const order = compareGenerations(generation, this.generation);
    if (order > 0) {
      this.setMemberAside();
      this.generation = generation;
      this.#member.versions.reset();
    }
    return order >= 0;
  }

  /** Ends this member, and deletes its log and keys. The remaining voters must have all that it has committed. */
  dropMember(): void {
    this.#nextGeneration = undefined;
    if (this.#isSettingAside) return;
    this.finishApplying();
    this.#endMember();
    this.#keys.disk?.clear();
    this.#keys.discard();
  }

  /** Ends a member that may have writes which no other has. Its keys are kept in a copy on disk. */
  setMemberAside(): void {
    if (this.#keys.disk === undefined || this.#member.raft === undefined) this.dropMember();
    else this.#endAfterWholeLog();
  }

  /** Sets aside whatever the disk has of a member that is not running. */
  setStoredMemberAside(): void {
    assert(this.#member.raft === undefined, 'Cannot set a replica aside: its member is running');
    this.#keys.discard();
    this.#isSettingAside = this.#keys.disk !== undefined;
    this.#keys.disk?.setAside(() => {
      this.#isSettingAside = false;
    });
  }

  /**
   * Bootstraps a new generation with this node as the only voter, once it has applied everything in its log. The other
   * nodes set their replicas aside when they see the new generation.
   *
   * @param prepare may change the state machine after the old log, and before the first entry of the new one.
   */
  rebootstrap(number: number, prepare: () => void): void {
    assert(number > this.generation.number, `Cannot bootstrap generation ${number}: it is not the latest`);
    this.#nextGeneration = { generation: { number, by: this.#member.actor }, prepare };
    this.#endAfterWholeLog();
  }

  /**
   * Ends this member, and applies the rest of its log. Clients may have been told that those entries are committed,
   * although this member has not learned that. The keys then start the next generation, or are set aside.
   *
   * Until then the disk keeps the member as it was, so a restart resumes it.
   */
  #endAfterWholeLog(): void {
    const [log, generation] = [this.#member.raft?.log, this.generation];
    const last = log?.last ?? 0;
    const isInMemory = !this.#member.hasDiscardedKeys || this.#keys.hasReceived;
    this.#isSettingAside = true;
    this.#member.loadSnapshot();
    this.#endMember();
    const rest = (): readonly Entry[] => {
      const next = this.#member.lastApplied + 1;
      const entries = log !== undefined && next >= log.first && next <= last ? log.slice(next, last) : [];
      if (this.isBootstrapping) this.#member.versions.learnFrom(entries);
      return entries;
    };
    const done = (): void => {
      if (this.#nextGeneration !== undefined) return this.#beginGeneration(this.#nextGeneration, last + 1);
      if (isInMemory) this.#keys.disk?.putState(last, this.#keys.machine.replica, generation);
      this.setStoredMemberAside();
    };
    this.#member.applier.recover(log, rest, done);
  }

  #beginGeneration({ generation, prepare }: NextGeneration, index: number): void {
    this.#isSettingAside = false;
    this.#nextGeneration = undefined;
    this.generation = generation;
    const { replica, shard } = this.#keys.machine;
    // No entry repeats the following changes. Without a former member, the replica is not on disk yet, and has log
    // version 1, whose stored state and snapshots omit the shard's.
    this.#keys.disk?.persist(replica);
    replica.raiseVersion(this.#member.versions.known);
    shard.recover();
    prepare();
    this.#member.bootstrapWith(
      snapshotAt({ index, term: BOOTSTRAP_TERM, configuration: new Configuration([this.#member.id]) }),
    );
  }

  /** Ends the entries in progress before the keys are replaced. If a script cannot end, they are discarded now. */
  finishApplying(): void {
    if (this.#member.applier.finish()) return;
    this.#keys.disk?.discardChanges();
    this.#keys.discard();
    this.#member.lastApplied = 0;
    this.#member.failProposals();
    this.#member.failReads();
  }

  /** Retires this member. The node's next member has a new id. */
  #endMember(): void {
    this.#keys.abandonSnapshot();
    this.#member.end(`${this.#member.actor}~${++this.#endedMembers}`);
  }
}
