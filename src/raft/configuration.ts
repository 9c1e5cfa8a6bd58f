/**
 * A member of a group, named by the actor that created its log (`n1.00c0ffee00c0ffee`). The member lives as long as its
 * log: a restart with the log is the same member. A node that lost the log has lost its votes and acknowledgements, so
 * it joins as a new member.
 */
export type MemberId = string;

/** The group size limit, learners included. It bounds messages that list all members. */
export const MAX_MEMBERS = 64;

/**
 * A single-server membership change. A new member starts as a learner, and no change adds or removes more than one
 * voter. So the majorities before and after it intersect (thesis §4.1).
 */
export interface ConfigurationChange {
  readonly type: 'add-learner' | 'promote' | 'remove';
  readonly member: MemberId;
}

/** The voters, and the learners, which receive the log but do not vote. All quorum arithmetic is here. */
export class Configuration {
  readonly voters: readonly MemberId[];
  readonly learners: readonly MemberId[];

  constructor(voters: readonly MemberId[], learners: readonly MemberId[] = []) {
    this.voters = [...voters].sort();
    this.learners = [...learners].sort();
  }

  get majority(): number {
    return Math.floor(this.voters.length / 2) + 1;
  }

  members(): readonly MemberId[] {
    return [...this.voters, ...this.learners];
  }

  isVoter(id: MemberId): boolean {
    return this.voters.includes(id);
  }

  isOnlyVoter(id: MemberId): boolean {
    return this.voters.length === 1 && this.voters[0] === id;
  }

  isMember(id: MemberId): boolean {
    return this.isVoter(id) || this.learners.includes(id);
  }

  /** The highest value that a majority of the voters has reached; 0 without voters. */
  reachedByMajority(numberOf: (voter: MemberId) => number): number {
    const numbers = this.voters.map(numberOf);
    let highest = numbers.length === 0 ? 0 : Number.NEGATIVE_INFINITY;
    // For so few numbers, counting is cheaper than `sort`.
    for (const number of numbers) {
      let reached = 0;
      for (const other of numbers) if (other >= number) reached++;
      if (number > highest && reached >= this.majority) highest = number;
    }
    return highest;
  }

  /** The configuration after this change, or why the change is not possible. */
  changed({ type, member }: ConfigurationChange): Configuration | ChangeFault {
    const others = (ids: readonly MemberId[]) => ids.filter(id => id !== member);
    switch (type) {
      case 'add-learner':
        if (this.isMember(member)) return 'already-member';
        if (this.voters.length + this.learners.length >= MAX_MEMBERS) return 'too-many-members';
        return new Configuration(this.voters, [...this.learners, member]);
      case 'promote':
        if (!this.learners.includes(member)) return 'not-learner';
        return new Configuration([...this.voters, member], others(this.learners));
      case 'remove':
        if (!this.isMember(member)) return 'not-member';
        if (this.isOnlyVoter(member)) return 'last-voter';
        return new Configuration(others(this.voters), others(this.learners));
    }
  }
}

export type ChangeFault = 'already-member' | 'too-many-members' | 'not-learner' | 'not-member' | 'last-voter';
