import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Reservation, WorkingMemory } from '../../../src/lib/working-memory.ts';
import { OutgoingSnapshot } from '../../../src/raft/snapshot-transfer.ts';
import { SimulatedScratch } from '../../../src/sim/disk/simulated-scratch.ts';
import { Group } from '../../../src/strong/member/group.ts';
import { DEFAULT_LOG_LIMITS, logLimitsWithin, maxLogBytes } from '../../../src/strong/member/log-limits.ts';
import { MemberKeys } from '../../../src/strong/member/member-keys.ts';
import { Nodes } from '../../node/test-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { groupOf as groupIn, groupSeenBy, ON_DISK, STRONG, StrongClient, withLogLimits } from '../strong-nodes.ts';

const NAMES = ['n1', 'n2', 'n3'];
const KEYS = 50;

/** Three nodes with `KEYS` values, whose logs in memory hold between two and six such values. */
function filled(policy = ON_DISK, valueBytes = 20_000) {
  const limits = { ...DEFAULT_LOG_LIMITS, compactAfter: 3 * valueBytes };
  const nodes = new Nodes({ keyspaces: [policy], engines: withLogLimits(limits) });
  nodes.scratchBytes = 2 ** 30;
  nodes.bootstrap();
  const groupOf = (name: string) => groupIn(nodes, name);
  const leader = groupSeenBy(nodes, 'n1').leader!;
  const [follower, other] = NAMES.filter(name => name !== leader) as [string, string];
  const write = (count: number, through = leader): void => {
    const client = new StrongClient(nodes, through);
    for (let i = 0; i < count; i++)
      expect(client.call(['SET', `k${i % KEYS}`, 'x'.repeat(valueBytes)])).toBe('+OK\r\n');
  };
  const snapshots = vi.spyOn(MemberKeys.prototype, 'beginSnapshot');
  const files = vi.spyOn(SimulatedScratch.prototype, 'write');
  onTestFinished(() => void vi.restoreAllMocks());
  write(KEYS);
  return {
    ...{ nodes, limits, groupOf, leader, follower, other, write, files },
    moveLeader(to: string): void {
      groupOf(groupSeenBy(nodes, to).leader!).transferLeadership(groupOf(to).id);
      nodes.advance(200);
      expect(groupOf(to).leads).toBe(true);
    },
    spilledBytesOf: (name: string): number => groupOf(name).retention.spilled!.bytesAfter(0),
    miss(count: number): void {
      nodes.crash(follower);
      write(count);
    },
    restart(peers = [leader, other]): void {
      nodes.add(follower);
      for (const peer of peers) nodes.link(follower, peer);
    },
    /** @returns how many snapshots the follower has begun to receive. */
    catchUp(): number {
      nodes.lost = () => false;
      nodes.advance(8_000);
      const { version, digest } = groupOf(other).machine.replica.header;
      expect(groupOf(follower).machine.replica.header).toMatchObject({ version, digest });
      return snapshots.mock.calls.length;
    },
  };
}

/** The follower has begun to receive a snapshot, and gets no more of it while the leader takes 30 writes. */
function stalledSnapshot(policy = ON_DISK) {
  const cluster = filled(policy);
  const { nodes, follower, groupOf, write } = cluster;
  nodes.lost = ({ to, isInLongLane }) => to === follower && isInLongLane;
  write(2 * KEYS);
  nodes.lost = ({ to, isInLongLane }) => to === follower && isInLongLane && groupOf(follower).hasDiscardedKeys;
  for (let i = 0; i < 100 && !groupOf(follower).hasDiscardedKeys; i++) nodes.advance(200);
  write(30);
  return cluster;
}

describe('A follower that was down', () => {
  it('gets what it has missed from the disk of the leader, which writes no files before and keeps none after', () => {
    const { limits, leader, other, groupOf, files, miss, restart, catchUp, spilledBytesOf } = filled();
    expect(files).not.toHaveBeenCalled();
    miss(30);
    expect(groupOf(leader).raft!.log.bytes).toBeLessThan(3 * limits.compactAfter);
    restart();
    expect([catchUp(), spilledBytesOf(leader), spilledBytesOf(other)]).toEqual([0, 0, 0]);
  });

  it('reports that it lags until it has caught up', SLOW, () => {
    const { nodes, follower, miss, restart, catchUp } = filled();
    const lags = (): boolean => new StrongClient(nodes, follower).call('COTERIE GROUPS').includes('lagging');
    miss(5);
    nodes.lost = ({ to, isInLongLane }) => to === follower && isInLongLane;
    restart();
    nodes.advance(1_000);
    expect([lags(), catchUp(), lags()]).toEqual([true, 0, false]);
  });

  it('gets it from the next leader too', SLOW, () => {
    const { nodes, leader, other, miss, restart, catchUp } = filled();
    miss(30);
    nodes.kill(leader);
    restart([other]);
    expect(catchUp()).toBe(0);
  });

  it('gets it from the next leader although it already lagged when it stopped', SLOW, () => {
    const { nodes, follower, other, write, miss, moveLeader, restart, catchUp } = filled();
    nodes.lost = ({ to, isInLongLane }) => to === follower && isInLongLane;
    write(15);
    miss(10);
    moveLeader(other);
    write(10);
    restart();
    expect(catchUp()).toBe(0);
  });

  it('needs no snapshot in a rolling restart, with changes of leader while it is down', SLOW, () => {
    const { nodes, leader, follower, other, write, moveLeader, catchUp } = filled();
    for (const name of [leader, follower, other]) {
      const peers = NAMES.filter(each => each !== name);
      nodes.crash(name);
      nodes.advance(3_000);
      for (const next of [...peers, ...peers]) {
        moveLeader(next);
        write(9, next);
      }
      nodes.add(name);
      for (const peer of peers) nodes.link(name, peer);
      nodes.advance(1_000);
    }
    expect(catchUp()).toBe(0);
  });

  it('gets it although a whole window of messages is lost', SLOW, () => {
    const { nodes, follower, miss, restart, catchUp } = filled();
    miss(45);
    let count = 0;
    nodes.lost = ({ to, bytes }) => to === follower && bytes.length > 20_000 && ++count > 2;
    restart();
    nodes.advance(2_000);
    expect([count > 10, catchUp()]).toEqual([true, 0]);
  });

  it('gets a snapshot if it has missed more than the dataset, and nothing is kept for it from then on', SLOW, () => {
    const { leader, other, miss, restart, catchUp, spilledBytesOf } = filled();
    miss(2 * KEYS);
    expect([spilledBytesOf(leader), spilledBytesOf(other)]).toEqual([0, 0]);
    restart();
    expect(catchUp()).toBe(1);
  });

  it.each([
    ['the data needs the space', { scratchBytes: 100_000 }],
    ['a file is damaged', { damagesScratch: () => true }],
  ])('gets a snapshot if %s', SLOW, (_, fault) => {
    const { nodes, leader, miss, restart, catchUp } = filled();
    miss(30);
    Object.assign(nodes.drives.get(leader)!, fault);
    nodes.advance(200);
    restart();
    expect(catchUp()).toBe(1);
  });

  it('takes entries no faster than it applies them', SLOW, () => {
    const { nodes, follower, groupOf, miss, restart, catchUp } = filled(ON_DISK, 1 << 20);
    miss(35);
    const isApplying = vi.spyOn(Group.prototype, 'isApplying', 'get').mockReturnValue(true);
    restart();
    nodes.advance(1_000);
    const { commit, applied } = groupOf(follower).raft!.log;
    expect(commit - applied).toBe(16);
    isApplying.mockRestore();
    expect(catchUp()).toBe(0);
  });
});

it.each([ON_DISK, STRONG])(
  'A snapshot is sent once despite changes of leader, with durability $durability',
  SLOW,
  policy => {
    const { nodes, leader, follower, other, groupOf, write, moveLeader, catchUp } = filled(policy, 100_000);
    nodes.lost = ({ to, isInLongLane }) => to === follower && isInLongLane;
    write(KEYS + 20);
    nodes.lost = () => false;
    let nextMs = 0;
    // One chunk in 400 ms.
    vi.spyOn(OutgoingSnapshot.prototype, 'tick').mockImplementation(function (this: OutgoingSnapshot) {
      if (nodes.nowMs < nextMs) return;
      nextMs = nodes.nowMs + 400;
      this.bytesInTick = 0;
    });
    const { sent } = OutgoingSnapshot.prototype;
    vi.spyOn(OutgoingSnapshot.prototype, 'sent').mockImplementation(function (this: OutgoingSnapshot, chunk) {
      sent.call(this, chunk);
      this.bytesInTick = Number.POSITIVE_INFINITY;
    });
    for (let i = 0; i < 100 && !groupOf(follower).hasDiscardedKeys; i++) nodes.advance(50);
    for (const next of [other, leader, other]) {
      write(5);
      moveLeader(next);
    }
    write(5);
    expect(groupOf(follower).hasDiscardedKeys).toBe(true);
    expect(catchUp()).toBe(1);
  },
);

describe('The entries after a snapshot in transit', SLOW, () => {
  it('wait on the disk', () => {
    const { limits, leader, groupOf, catchUp } = stalledSnapshot();
    expect(groupOf(leader).keys.outgoing.isSending).toBe(true);
    expect(groupOf(leader).raft!.log.bytes).toBeLessThan(3 * limits.compactAfter);
    expect([catchUp(), groupOf(leader).keys.outgoing.isSending]).toEqual([1, false]);
  });

  it('wait in memory without a disk, until other work needs that', () => {
    const { nodes, limits, leader, groupOf } = stalledSnapshot(STRONG);
    expect(groupOf(leader).raft!.log.bytes).toBeGreaterThan(9 * limits.compactAfter);
    limits.memoryBytes = 3 * limits.compactAfter;
    nodes.advance(200);
    expect(groupOf(leader).raft!.log.bytes).toBeLessThan(limits.memoryBytes);
  });
});

it('A log in memory stays within what other work leaves of the working memory, however large the dataset is', () => {
  const memory = new WorkingMemory({ totalBytes: 200e6, heapBytes: 100e6 });
  const [log, work] = [new Reservation(memory, 'external'), new Reservation(memory, 'external')];
  const limits = logLimitsWithin(memory, log);
  log.resize(90e6);
  expect(maxLogBytes(limits, 100e9)).toBe(100e6);
  work.resize(100e6);
  expect(maxLogBytes(limits, 100e9)).toBe(75e6);
});
