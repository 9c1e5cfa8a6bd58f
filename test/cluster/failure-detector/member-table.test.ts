import { describe, expect, it } from 'vitest';
import type { MemberState } from '../../../src/cluster/failure-detector/member.ts';
import { MemberTable, type ProcessStart } from '../../../src/cluster/failure-detector/member-table.ts';
import { NUMBER_LIMIT, rumorOf } from '../../../src/cluster/failure-detector/swim-messages.ts';
import { LAN_TIMINGS } from '../../../src/cluster/failure-detector/swim-options.ts';
import { clusterMember } from '../../../src/cluster/topology/cluster.ts';
import { identityOf } from '../../../src/sim/measurements/membership-network.ts';

const NAMES = ['n1', 'n2', 'n3', 'n4', 'n5'];
const [MIN_MS, MAX_MS] = [2_900, 2_900 * LAN_TIMINGS.maxSuspicionFactor];

/** The table of n1, and the events that it reported, in words. */
class Bench {
  readonly events: string[] = [];
  readonly table: MemberTable;

  constructor({ names = NAMES, startedAtMs = 1_000, waitedMs = 0, former = undefined as ProcessStart['former'] } = {}) {
    const say = (what: string) => void this.events.push(what);
    this.table = new MemberTable(identityOf('n1'), { atMs: startedAtMs, waitedMs, former }, LAN_TIMINGS, {
      changed: (before, after) => say(`${after.name} ${before.status}>${after.status}`),
      confirmed: name => say(`${name} confirmed`),
      notifySuspect: name => say(`ask ${name}`),
      peerIsOutdated: () => say('outdated'),
      selfChanged: contradicts => say(contradicts ? 'contradicts' : 'says'),
      superseded: by => say(`superseded by ${by.actor}`),
    });
    this.table.setMembers(names.map(name => clusterMember(identityOf(name))));
  }

  /** Applies a rumor about a member whose first process started at 1,000. */
  hear(name: string, change: Partial<MemberState> = {}, witnesses: readonly string[] = [], nowMs = 0): void {
    const member: MemberState = {
      ...{ name, actor: `${name}.1`, bootNumber: 1_000, incarnation: 0, status: 'alive', identity: identityOf(name) },
      ...{ rebuilding: false, clockOff: false, ...change },
    };
    this.table.applyRumor(rumorOf(member, witnesses), nowMs);
  }

  take(): string[] {
    return this.events.splice(0);
  }
}

/** All members are alive. */
function informed(): Bench {
  const bench = new Bench();
  for (const name of ['n2', 'n3', 'n4', 'n5']) bench.hear(name);
  bench.take();
  return bench;
}

describe("A member's state", () => {
  it('is alive at first for this node itself, with its start time as the boot number', () => {
    expect(new Bench().table.self).toMatchObject({
      ...{ name: 'n1', bootNumber: 1_000, incarnation: 0, status: 'alive', rebuilding: false, clockOff: false },
    });
    expect(new Bench({ startedAtMs: -5 }).table.self.bootNumber).toBe(1);
    expect(new Bench({ startedAtMs: 10.9 }).table.self.bootNumber).toBe(10);
    // Far from the limit, so that it can be raised above other processes.
    expect(new Bench({ startedAtMs: 2 ** 60 }).table.self.bootNumber).toBe(NUMBER_LIMIT / 2);
  });

  it('comes from the first rumor, and is replaced only by a greater one', () => {
    const bench = new Bench();
    bench.hear('n2', { incarnation: 3 });
    bench.hear('n2', { incarnation: 3 });
    bench.hear('n2', { incarnation: 2, status: 'dead' });
    expect(bench.take()).toEqual(['n2 unknown>alive']);
    bench.hear('n2', { incarnation: 3, status: 'dead' });
    bench.hear('n2', { bootNumber: 2_000, actor: 'n2.2' });
    expect(bench.take()).toEqual(['n2 alive>dead', 'n2 dead>alive']);
  });

  it('of a later process marks the other processes of its name as superseded, in any order of arrival', () => {
    const bench = new Bench();
    const isFormer = (actor: string) => bench.table.isSuperseded({ name: 'n2', actor });
    bench.hear('n2', { actor: 'n2.1', bootNumber: 1_000 });
    expect([isFormer('n2.1'), isFormer('n2.2')]).toEqual([false, false]);
    bench.hear('n2', { actor: 'n2.2', bootNumber: 2_000, status: 'dead' });
    bench.hear('n2', { actor: 'n2.0', bootNumber: 500 });
    expect(['n2.0', 'n2.1', 'n2.2', 'n2.3'].map(isFormer)).toEqual([true, true, false, false]);
    // The process has met its successor and raised its own boot number.
    bench.hear('n2', { actor: 'n2.0', bootNumber: 2_001 });
    expect(['n2.0', 'n2.1', 'n2.2'].map(isFormer)).toEqual([false, true, true]);
    for (let i = 3; i < 30; i++) bench.hear('n2', { actor: `n2.${i}`, bootNumber: 3_000 + i });
    expect([isFormer('n2.1'), isFormer('n2.28')]).toEqual([false, true]);
  });

  it('does not exist for a node that is no member', () => {
    const bench = new Bench();
    bench.hear('n9');
    bench.table.suspect('n9', 0);
    expect(bench.take()).toEqual([]);
    expect(bench.table.size).toBe(5);
  });

  it("that only this node's disk remembers is spread as a suspicion when an earlier process of that name appears", () => {
    const incarnations = new Map([['n2', { actor: 'n2.9', bootNumber: 5_000 }]]);
    const bench = new Bench({ former: { actors: ['n1.8'], bootNumber: 1_000, incarnations } });
    expect(bench.table.rumorAbout('n2')).toBeUndefined();
    bench.hear('n2', { actor: 'n2.8', bootNumber: 4_000 });
    expect(bench.take()).toEqual(['n2 unknown>suspect']);
    expect(bench.table.rumorAbout('n2')?.slice(0, 3)).toEqual(['n2', 'n2.9', 5_000]);
    bench.hear('n2', { actor: 'n2.9', bootNumber: 5_000, incarnation: 1 });
    expect(bench.take()).toEqual(['n2 suspect>alive']);
    expect(bench.table.isSuperseded({ name: 'n2', actor: 'n2.8' })).toBe(true);
  });

  it("is forgotten with its suspicion when the member is removed, except this node's own", () => {
    const bench = informed();
    bench.table.suspect('n5', 0);
    bench.take();
    bench.table.setMembers(['n2', 'n3', 'n6'].map(name => clusterMember(identityOf(name))));
    expect([...bench.table.all()].map(({ name, status }) => `${name} ${status}`)).toEqual([
      ...['n1 alive', 'n2 alive', 'n3 alive', 'n6 unknown'],
    ]);
    bench.table.expireSuspicions(MAX_MS);
    expect(bench.take()).toEqual([]);
  });
});

describe('The rumors to pass on', () => {
  it('cover all known members, and carry witnesses only for a suspicion', () => {
    const bench = informed();
    bench.hear('n2', { status: 'suspect' }, ['n3']);
    const witnesses = Object.fromEntries(bench.table.rumors().map(rumor => [rumor[0], rumor[12]]));
    expect(witnesses).toEqual({ n1: [], n2: ['n3'], n3: [], n4: [], n5: [] });
    expect(new Bench().table.rumors().map(([name]) => name)).toEqual(['n1']);
    expect(new Bench().table.rumorAbout('n2')).toBeUndefined();
    expect(bench.table.rumorAbout('n9')).toBeUndefined();
  });

  it('for another member are those that it lacks or has in an older state', () => {
    const bench = informed();
    bench.hear('n2', { incarnation: 5 });
    bench.hear('n3', { incarnation: 5 });
    const theirs = informed();
    theirs.hear('n3', { incarnation: 5 });
    theirs.hear('n4', { incarnation: 7 });
    const known = theirs.table.rumors().filter(([name]) => name !== 'n5');
    expect(bench.table.newerThan(known).map(([name]) => name)).toEqual(['n2', 'n5']);
  });

  it('have the same digest on nodes with equal tables, in any order of arrival', () => {
    const [one, other] = [new Bench(), new Bench()];
    for (const name of ['n2', 'n3']) one.hear(name);
    for (const name of ['n3', 'n2']) other.hear(name);
    expect(one.table.digest()).toBe(other.table.digest());
    const digests = new Set([one.table.digest()]);
    for (const change of [
      { incarnation: 1 },
      { incarnation: 1, status: 'suspect' },
      { bootNumber: 2_000 },
      { actor: 'n2.2', bootNumber: 2_000 },
    ] as const) {
      one.hear('n2', change);
      digests.add(one.table.digest());
    }
    expect(digests.size).toBe(5);
    // Members that no node has heard of do not count. Otherwise nodes with different member lists would never agree.
    expect(new Bench({ names: ['n1'] }).table.digest()).toBe(new Bench().table.digest());
  });
});

describe('A suspicion', () => {
  it("begins with this node's failed probe, and each other witness confirms it once", () => {
    const bench = informed();
    bench.table.suspect('n2', 0);
    bench.table.suspect('n2', 10);
    expect(bench.take()).toEqual(['n2 alive>suspect']);
    expect(bench.table.rumorAbout('n2')![12]).toEqual(['n1']);
    bench.hear('n2', { status: 'suspect' }, ['n3']);
    bench.hear('n2', { status: 'suspect' }, ['n3', 'n1']);
    expect(bench.take()).toEqual(['n2 confirmed']);
    expect(bench.table.rumorAbout('n2')![12]).toEqual(['n1', 'n3']);
  });

  it("of another member is confirmed by this node's failed probe", () => {
    const bench = informed();
    bench.hear('n2', { status: 'suspect' }, ['n3']);
    bench.table.suspect('n2', 0);
    expect(bench.take()).toEqual(['n2 alive>suspect', 'n2 confirmed']);
  });

  it('is not possible for a dead or unknown member, and rumors about living members confirm nothing', () => {
    const bench = informed();
    bench.hear('n2', { status: 'dead' });
    bench.take();
    bench.table.suspect('n2', 0);
    new Bench().table.suspect('n3', 0);
    bench.hear('n3', {}, ['n4']);
    bench.hear('n2', { status: 'dead' }, ['n4']);
    expect(bench.take()).toEqual([]);
  });

  it('becomes a death after the longest timeout without confirmations, and the suspect is notified first', () => {
    const bench = informed();
    bench.table.suspect('n2', 0);
    bench.take();
    for (let nowMs = 0; nowMs < MAX_MS; nowMs += 50) bench.table.expireSuspicions(nowMs);
    expect(bench.take()).toEqual(['ask n2', 'ask n2', 'ask n2']);
    bench.table.expireSuspicions(MAX_MS);
    expect(bench.take()).toEqual(['n2 suspect>dead']);
    expect(bench.table.rumorAbout('n2')![12]).toEqual([]);
    bench.table.expireSuspicions(2 * MAX_MS);
    expect(bench.take()).toEqual([]);
  });

  it('becomes a death after the shortest timeout if all possible witnesses have confirmed it', () => {
    const bench = informed();
    bench.hear('n2', { status: 'suspect' }, ['n1', 'n3', 'n4', 'n5']);
    // Three other members are alive, so no more confirmations are possible.
    bench.table.expireSuspicions(MIN_MS - 1);
    expect(bench.table.of('n2')!.status).toBe('suspect');
    bench.table.expireSuspicions(MIN_MS);
    expect(bench.table.of('n2')!.status).toBe('dead');
  });

  it('waits only for witnesses that are alive', () => {
    const bench = new Bench();
    for (const name of ['n2', 'n3']) bench.hear(name);
    bench.hear('n2', { status: 'suspect' }, ['n1', 'n3']);
    bench.table.expireSuspicions(MIN_MS);
    expect(bench.table.of('n2')!.status).toBe('dead');
  });

  it('ends with a refutation', () => {
    const bench = informed();
    bench.table.suspect('n2', 0);
    bench.hear('n2', { incarnation: 1 });
    bench.table.expireSuspicions(2 * MAX_MS);
    expect(bench.take()).toEqual(['n2 alive>suspect', 'n2 suspect>alive']);
  });

  it('is extended by the time for which this node stalled', () => {
    const bench = informed();
    bench.table.suspect('n2', 0);
    bench.table.postpone(5_000);
    bench.table.expireSuspicions(MAX_MS + 4_999);
    expect(bench.table.of('n2')!.status).toBe('suspect');
    bench.table.expireSuspicions(MAX_MS + 5_000);
    expect(bench.table.of('n2')!.status).toBe('dead');
  });
});

describe('A rumor about this node itself', () => {
  const ofSelf = (bench: Bench, change: Partial<MemberState>): string[] => {
    bench.hear('n1', { actor: bench.table.self.actor, ...change });
    return bench.take();
  };

  it('is refuted with a greater incarnation number, if it is wrong and not outdated', () => {
    const bench = informed();
    expect(ofSelf(bench, { status: 'suspect', incarnation: 4 })).toEqual(['contradicts']);
    expect(bench.table.self).toMatchObject({ incarnation: 5, bootNumber: 1_000, status: 'alive' });
    expect(ofSelf(bench, { status: 'suspect', incarnation: 4 })).toEqual(['outdated']);
    expect(ofSelf(bench, { incarnation: 4 })).toEqual([]);
    expect(ofSelf(bench, { incarnation: 5 })).toEqual([]);
    expect(ofSelf(bench, { incarnation: 5, status: 'dead' })).toEqual(['contradicts']);
  });

  it('with a greater boot number is refuted with that boot number', () => {
    const bench = informed();
    expect(ofSelf(bench, { status: 'dead', bootNumber: 3_000, incarnation: 2 })).toEqual(['contradicts']);
    expect(bench.table.self).toMatchObject({ bootNumber: 3_000, incarnation: 3 });
  });

  it('is not refuted after this node has left, but an outdated sender is corrected', () => {
    const bench = informed();
    bench.table.leave();
    bench.table.leave();
    expect(bench.take()).toEqual(['says']);
    expect(bench.table.self).toMatchObject({ status: 'left', incarnation: 1 });
    expect(ofSelf(bench, { status: 'suspect', incarnation: 9 })).toEqual([]);
    expect(ofSelf(bench, { status: 'dead' })).toEqual(['outdated']);
  });

  it('is ignored if its numbers are at their limit', () => {
    const bench = informed();
    expect(ofSelf(bench, { status: 'dead', incarnation: NUMBER_LIMIT - 1 })).toEqual([]);
    expect(ofSelf(bench, { status: 'dead', bootNumber: NUMBER_LIMIT - 1 })).toEqual([]);
    expect(ofSelf(bench, { status: 'dead', incarnation: NUMBER_LIMIT - 2 })).toEqual(['contradicts']);
  });

  it("is about an earlier process if that one's start is in this node's future, and this node takes a greater boot number", () => {
    const bench = informed();
    // The next process on the earlier one's disk takes that one's boot number + 1, and must sort below this process.
    const leap = 1_000;
    expect(ofSelf(bench, { actor: 'n1.9', bootNumber: 5_000 })).toEqual(['contradicts']);
    expect(bench.table.self).toMatchObject({ bootNumber: 5_000 + leap, incarnation: 1 });
    expect(ofSelf(bench, { actor: 'n1.9', bootNumber: 5_001 })).toEqual([]);
    expect(ofSelf(bench, { actor: 'n1.9', bootNumber: 10 * leap })).toEqual(['contradicts']);
    expect(bench.table.self.bootNumber).toBe(10 * leap + 1);
  });

  it('is about a successor, and never refuted, if that process started while this one was running', () => {
    const bench = informed();
    bench.hear('n1', { actor: 'n1.9', bootNumber: 5_000 }, [], 4_001);
    expect(bench.take()).toEqual(['superseded by n1.9']);
    expect(bench.table.self.bootNumber).toBe(1_000);
  });

  it('is about a successor also if this process had to wait long for its cluster', () => {
    const bench = new Bench({ waitedMs: 3_000 });
    bench.hear('n2');
    bench.take();
    bench.hear('n1', { actor: 'n1.9', bootNumber: 5_000 }, [], 1_001);
    expect(bench.take()).toEqual(['superseded by n1.9']);
  });

  it('is about an earlier process if that one used this disk before, whatever the clocks say and however late it arrives', () => {
    const bench = new Bench({
      startedAtMs: 9_000,
      former: { actors: ['n1.8', 'n1.9'], bootNumber: 1_000, incarnations: new Map() },
    });
    expect(bench.table.self.bootNumber).toBe(1_001);
    bench.hear('n1', { actor: 'n1.9', bootNumber: 1_001 }, [], 0);
    expect(bench.take()).toEqual(['contradicts']);
    expect(bench.table.self.bootNumber).toBe(1_002);
    bench.hear('n1', { actor: 'n1.8', bootNumber: 5_000 }, [], 90_000);
    expect(bench.take()).toEqual(['contradicts']);
    bench.hear('n1', { actor: 'n1.7', bootNumber: 6_000 }, [], 90_000);
    expect(bench.take()).toEqual(['superseded by n1.7']);
  });

  it("is about a successor if that process started without data after this disk's last process, even if it has ended", () => {
    const bench = new Bench({
      startedAtMs: 9_000,
      former: { actors: ['n1.8'], bootNumber: 1_000, incarnations: new Map() },
    });
    bench.hear('n1', { actor: 'n1.9', bootNumber: 5_000, status: 'dead' });
    expect(bench.take()).toEqual(['superseded by n1.9']);
    bench.hear('n1', { actor: 'n1.9', bootNumber: 50_000 });
    expect(bench.take()).toEqual(['superseded by n1.9']);
  });

  it('is about a successor, whatever the clocks say, once this process has been a member for a minute', () => {
    const bench = informed();
    bench.hear('n1', { actor: 'n1.9', bootNumber: 9_000_000 }, [], 60_000);
    expect(bench.take()).toEqual(['superseded by n1.9']);
  });
});

describe("This node's own condition", () => {
  it('is announced when it has changed, and only then', () => {
    const bench = informed();
    bench.table.setCondition({ rebuilding: false, clockOff: false });
    expect(bench.take()).toEqual([]);
    bench.table.setCondition({ rebuilding: true, clockOff: false });
    bench.table.setCondition({ rebuilding: true, clockOff: true });
    bench.table.setCondition({ rebuilding: true, clockOff: true });
    expect(bench.take()).toEqual(['says', 'says']);
    expect(bench.table.self).toMatchObject({ incarnation: 2, rebuilding: true, clockOff: true });
    expect(bench.table.of('n1')).toBe(bench.table.self);
  });
});
