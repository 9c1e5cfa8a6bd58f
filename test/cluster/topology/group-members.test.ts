import { beforeEach, describe, expect, it } from 'vitest';
import { GroupMembers } from '../../../src/cluster/topology/group-members.ts';
import { bootstrapTopology, withMember, withoutMember } from '../../../src/cluster/topology/topology.ts';
import { Configuration } from '../../../src/raft/configuration.ts';
import { member } from '../ring-changes/group-network.ts';

const TOPOLOGY = bootstrapTopology(['n1', 'n2', 'n3'].map(member));
const VOTERS = new Configuration(['n1.1', 'n2.1', 'n3.1']);

/** The current process of each node, and the processes that have exited. */
let processes: Map<string, string>;
let gone: Set<string>;

beforeEach(() => {
  processes = new Map(['n1', 'n2', 'n3'].map(name => [name, `${name}.1`]));
  gone = new Set();
});

function participants(keepsLog: boolean): GroupMembers {
  return new GroupMembers({ actorOf: name => processes.get(name), isGone: actor => gone.has(actor) }, keepsLog);
}

function idsOf(core: GroupMembers, configuration = VOTERS): string[] {
  return core.voterPool(TOPOLOGY, configuration).living.map(({ id }) => id);
}

function isGone(core: GroupMembers, id: string): boolean {
  return core.voterPool(TOPOLOGY, VOTERS).isGone(id);
}

/** Starts another process of the node; the first one has ended. */
function restart(name: string): void {
  processes.set(name, `${name}.2`);
  gone.add(`${name}.1`);
}

describe('A member of the placement group', () => {
  it("is the one that its process has reported; before a report, any member of that node's name", () => {
    const core = participants(true);
    core.reported('n2', { actor: 'n2.1', member: 'n2.0', keepsLog: true });
    processes.delete('n3');
    expect(idsOf(core)).toEqual(['n1.1', 'n2.0']);
    expect(idsOf(core, new Configuration(['n2.1'], ['n1.1']))).toEqual(['n1.1', 'n2.0']);
    expect(idsOf(core, new Configuration(['n2.1']))).toEqual(['n2.0']);
  });

  it("is gone when its node's living process has reported another member, and not before", () => {
    const core = participants(true);
    restart('n2');
    expect(isGone(core, 'n2.1')).toBe(false);
    core.reported('n2', { actor: 'n2.1', member: 'n2.0', keepsLog: true });
    expect(isGone(core, 'n2.1')).toBe(false);
    core.reported('n2', { actor: 'n2.2', member: 'n2.2', keepsLog: true });
    core.reported('n2', { actor: 'n2.1', member: 'n2.1', keepsLog: true });
    expect(isGone(core, 'n2.1')).toBe(true);
    expect(isGone(core, 'n2.2')).toBe(false);
  });

  it('is not gone when a new process has reported to be the same member', () => {
    const core = participants(true);
    restart('n2');
    core.reported('n2', { actor: 'n2.2', member: 'n2.1', keepsLog: true });
    expect(isGone(core, 'n2.1')).toBe(false);
    expect(idsOf(core)).toContain('n2.1');
  });

  it('with its log in memory is gone with its process, even if the leader has a disk, and is no candidate', () => {
    const core = participants(true);
    core.reported('n2', { actor: 'n2.1', member: 'n2.1', keepsLog: false });
    expect(isGone(core, 'n2.1')).toBe(false);
    restart('n2');
    expect(isGone(core, 'n2.1')).toBe(true);
    expect(idsOf(core)).toEqual(['n1.1', 'n3.1']);
  });

  it('with its log on disk is not gone when its process has announced its shutdown', () => {
    const core = participants(false);
    core.reported('n2', { actor: 'n2.1', member: 'n2.1', keepsLog: true });
    processes.delete('n2');
    gone.add('n2.1');
    expect(isGone(core, 'n2.1')).toBe(false);
  });

  it('without a report is assumed to keep its log if the leader does', () => {
    processes.delete('n2');
    expect([true, false].map(keepsLog => isGone(participants(keepsLog), 'n2.1'))).toEqual([false, false]);
    gone.add('n2.1');
    expect([true, false].map(keepsLog => isGone(participants(keepsLog), 'n2.1'))).toEqual([false, true]);
  });

  it('is gone when its node is no member of the cluster any more', () => {
    const core = participants(true);
    expect(isGone(core, 'n9.1')).toBe(true);
  });

  it('is no candidate while its node joins or leaves', () => {
    const core = participants(true);
    processes.set('n4', 'n4.1');
    core.reported('n4', { actor: 'n4.1', member: 'n4.1', keepsLog: true });
    const topology = withoutMember(withMember(TOPOLOGY, member('n4')), 'n3', false);
    const { living, wanted } = core.voterPool(topology, VOTERS);
    expect(living.map(({ id }) => id)).toEqual(['n1.1', 'n2.1']);
    expect(wanted).toBe(3);
  });
});

describe('A process', () => {
  it('that is new is polled at once, and only once', () => {
    const core = participants(true);
    core.reported('n1', { actor: 'n1.1', member: 'n1.1', keepsLog: true });
    processes.delete('n3');
    expect(core.takeUnreported(TOPOLOGY)).toEqual(['n2']);
    expect(core.takeUnreported(TOPOLOGY)).toEqual([]);
    restart('n2');
    expect(core.takeUnreported(TOPOLOGY)).toEqual(['n2']);
  });

  it('of a node that is no member any more is forgotten', () => {
    const core = participants(true);
    core.takeUnreported(TOPOLOGY);
    core.takeUnreported(bootstrapTopology([member('n1')]));
    expect(core.takeUnreported(TOPOLOGY)).toEqual(['n2', 'n3']);
  });
});
