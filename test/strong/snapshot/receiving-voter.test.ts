import { describe, expect, it, vi } from 'vitest';
import { IncomingSnapshot } from '../../../src/raft/snapshot-transfer.ts';
import { DEFAULT_LOG_LIMITS } from '../../../src/strong/member/log-limits.ts';
import { TOLERANCE_MS } from '../../../src/types/dataset/execution-context.ts';
import { EVENTUAL } from '../../dynamo/test-network.ts';
import { Nodes } from '../../node/test-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { groupOf, groupSeenBy, ON_DISK, STRONG, StrongClient, withLogLimits } from '../strong-nodes.ts';

const NAMES = ['n1', 'n2', 'n3'];
const VALUE = 'x'.repeat(100_000);
const KEYS = 12;
const MANY_KEYS = 70;

/** A follower with old keys has received the first chunk of a snapshot. `nodes.lost` holds back the others. */
function receiving(policy = STRONG, keys = KEYS) {
  const engines = withLogLimits({ ...DEFAULT_LOG_LIMITS, compactAfter: 300_000 });
  const nodes = new Nodes({ keyspaces: [EVENTUAL, policy], engines }).bootstrap();
  const leader = groupSeenBy(nodes, 'n1').leader!;
  const [follower, other] = NAMES.filter(name => name !== leader) as [string, string];
  const client = new StrongClient(nodes, leader);
  for (const key of ['old', 'older']) expect(client.call(`SET ${key} value`)).toBe('+OK\r\n');
  const before = groupOf(nodes, follower).machine.databases;
  expect(before.keyCount).toBe(2);
  nodes.lost = ({ to, isInLongLane }) => to === follower && isInLongLane;
  for (let i = 2; i < keys; i++) expect(client.call(`SET k${i} ${VALUE}`)).toBe('+OK\r\n');
  nodes.lost = ({ to, isInLongLane }) => to === follower && isInLongLane && groupOf(nodes, follower).hasDiscardedKeys;
  nodes.advance(500);
  const keysOf = (name: string): number => groupOf(nodes, name).machine.databases.keyCount;
  return { nodes, keysOf, leader, follower, other, before };
}

/** Delivers this many bytes to a node, and then nothing for longer than an election timeout. */
function stallAfter(nodes: Nodes, name: string, maxBytes: number): void {
  let received = 0;
  nodes.lost = ({ to, bytes }) => {
    if (to === name) received += bytes.length;
    return to === name && received > maxBytes;
  };
  nodes.advance(6_000);
}

describe('A voter that receives a snapshot', () => {
  it('frees its old keys first, and serves its clients through other voters', () => {
    const { nodes, keysOf, follower, before } = receiving();
    expect([keysOf(follower), before.keyCount, before.at(0).store.memory.reservedBytes < 1 << 20]).toEqual([
      0,
      0,
      true,
    ]);
    const client = new StrongClient(nodes, follower);
    nodes.lost = ({ to, bytes }) => to === follower && bytes.length > VALUE.length;
    client.send('GET old');
    nodes.advance(2_000);
    expect([client.replies(), keysOf(follower)]).toEqual(['$5\r\nvalue\r\n', 0]);
    nodes.lost = () => false;
    nodes.advance(3_000);
    expect(keysOf(follower)).toBe(KEYS);
  });

  it.each([STRONG, ON_DISK])('gets another from the next leader, with durability $durability', SLOW, policy => {
    const { nodes, keysOf, leader, follower, other } = receiving(policy);
    nodes.kill(leader);
    nodes.lost = () => false;
    nodes.advance(4_000);
    expect(groupSeenBy(nodes, follower).leader).toBe(other);
    expect(new StrongClient(nodes, follower).call('SET new value')).toBe('+OK\r\n');
    expect(keysOf(follower)).toBe(KEYS + 1);
  });

  it('continues with a leader that is re-elected after each of its stalls', SLOW, () => {
    const { nodes, keysOf, leader, follower, other } = receiving(STRONG, MANY_KEYS);
    nodes.kill(leader);
    for (let term = 0; term < 4 && keysOf(follower) < MANY_KEYS; term++) {
      expect(groupOf(nodes, other).leads).toBe(false);
      stallAfter(nodes, follower, 4e6);
    }
    expect(keysOf(follower)).toBe(MANY_KEYS);
  });

  it('starts again with a leader that has restarted, and has the same snapshot', SLOW, () => {
    const { nodes, keysOf, leader, follower, other } = receiving(ON_DISK, MANY_KEYS);
    nodes.kill(leader);
    stallAfter(nodes, follower, 4e6);
    expect(keysOf(follower)).toBe(0);
    nodes.kill(other);
    nodes.add(other);
    nodes.lost = () => false;
    nodes.link(other, follower);
    nodes.advance(8_000);
    expect(keysOf(follower)).toBe(MANY_KEYS);
  });

  it('starts again after its upgrade, if it had asked a restarted leader to resume', SLOW, () => {
    // 0.4.0 ignores the term of a chunk.
    const { take } = IncomingSnapshot.prototype;
    const oldVersion = vi.spyOn(IncomingSnapshot.prototype, 'take').mockImplementation(function (
      this: IncomingSnapshot,
      from,
      _term,
      chunk,
    ) {
      return take.call(this, from, 0, chunk);
    });
    const { nodes, keysOf, leader, follower, other } = receiving(ON_DISK, MANY_KEYS);
    nodes.kill(leader);
    stallAfter(nodes, follower, 4e6);
    nodes.lost = () => false;
    const restart = (name: string): void => {
      nodes.kill(name);
      nodes.add(name);
      nodes.link(other, follower);
      nodes.advance(8_000);
    };
    restart(other);
    expect(keysOf(follower)).toBe(0);
    oldVersion.mockRestore();
    restart(follower);
    expect(keysOf(follower)).toBe(MANY_KEYS);
  });

  it('keeps its log clock running, so that a delayed poll cannot postpone expiry', SLOW, () => {
    const { nodes, keysOf, leader, follower } = receiving();
    const delayed = groupOf(nodes, leader).clock.now();
    nodes.advance(3_000);
    nodes.lost = () => false;
    for (let step = 0; step < 1_000 && keysOf(follower) < KEYS; step++) nodes.advance(20);
    expect(keysOf(follower)).toBe(KEYS);
    groupOf(nodes, follower).clock.synchronize(delayed);
    expect(groupOf(nodes, leader).clock.now().ms - groupOf(nodes, follower).clock.now().ms).toBeLessThan(TOLERANCE_MS);
  });

  it('acknowledges no chunk that its disk has not written', SLOW, () => {
    const { nodes, follower } = receiving(ON_DISK);
    nodes.drives.get(follower)!.flushMs = () => 60_000;
    nodes.lost = () => false;
    nodes.advance(2_000);
    expect(groupOf(nodes, follower).raft!.log.isDiscarded).toBe(true);
  });

  it('starts no new group without its keys, unless forced to', SLOW, () => {
    const { nodes, leader, follower, other } = receiving();
    for (const name of [leader, other]) nodes.kill(name);
    nodes.advance(20_000);
    const client = new StrongClient(nodes, follower);
    expect(client.call('COTERIE GROUPS BOOTSTRAP 3')).toMatch(/^-ERR .* may come back, with later writes/);
    expect(client.call('COTERIE GROUPS BOOTSTRAP 3 FORCE')).toBe('+OK\r\n');
    nodes.advance(1_000);
    expect(client.call('DBSIZE')).toBe(':0\r\n');
  });

  it('keeps its old keys on disk, and starts a new group from them after a restart', SLOW, () => {
    const { nodes, leader, follower, other } = receiving(ON_DISK);
    for (const name of [leader, other]) nodes.kill(name);
    nodes.advance(20_000);
    const bootstrap = (): string => new StrongClient(nodes, follower).call('COTERIE GROUPS BOOTSTRAP 3 FORCE');
    expect(bootstrap()).toMatch(/^-ERR n\d was receiving a snapshot, .* restart it first/);
    nodes.kill(follower);
    nodes.add(follower);
    nodes.advance(2_000);
    expect(bootstrap()).toBe('+OK\r\n');
    nodes.advance(1_000);
    expect(new StrongClient(nodes, follower).call('DBSIZE')).toBe(':2\r\n');
  });
});
