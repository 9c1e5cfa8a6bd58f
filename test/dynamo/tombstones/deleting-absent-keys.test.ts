import { describe, expect, it, vi } from 'vitest';
import { advanced, type Topology, withMember, withoutMember } from '../../../src/cluster/topology/topology.ts';
import { CollectingReplica } from '../../../src/dynamo/tombstones/collecting-replica.ts';
import { SLOW } from '../../support/long.ts';
import { DB, finish, joining, movingKey } from '../joining.ts';
import { ofType, only, read, TestNetwork } from '../test-network.ts';

const ANTI_ENTROPY = { intervalMs: 600_000 };

/** Changes the ring while an owner that will lose a slot is down with a value that only it has. */
function changedWithout(network: TestNetwork, merge: Topology) {
  network.adopt(merge);
  const moving = movingKey(network);
  const { leaves, key } = moving;
  network.plant(leaves, key, 'late', DB);
  network.kill(leaves);
  const others = [...network.nodes.keys()].filter(name => name !== leaves);
  network.advance(5_000);
  for (const name of others) expect(network.node(name).cluster.progress().left).toBe(0);
  const done = advanced(advanced(merge));
  network.adopt(advanced(merge), others);
  network.adopt(done, others);
  const comeBack = (): void => {
    network.bringBack(leaves);
    network.adopt(done, [leaves]);
    network.advance(5_000);
  };
  return { ...moving, comeBack };
}

/** What a DEL of the key leaves at its coordinator: `null` for a tombstone. */
function leftByDel(network: TestNetwork, name: string, key: string): string | null | undefined {
  const outcomes = network.del(name, key);
  network.settle();
  expect(only(outcomes)).toMatchObject({ status: 'written', applied: false });
  return network.valueAt(name, key);
}

function found(network: TestNetwork, name: string, key: string) {
  const outcomes = network.get(name, key);
  network.settle();
  return only(outcomes);
}

describe('A DEL that finds nothing', () => {
  it.each([
    ['is still a member', 3, (network: TestNetwork) => withMember(network.topology, network.member('n4'))],
    ['is departing', 4, (network: TestNetwork) => withoutMember(network.topology, 'n4', false)],
  ])('deletes the value of a former owner that was down when the slot moved, and %s', (_, nodes, change) => {
    const network = new TestNetwork({ nodes, antiEntropy: ANTI_ENTROPY });
    const { key, stays, comeBack } = changedWithout(network, change(network));
    expect(leftByDel(network, stays[0], key)).toBeNull();
    network.advance(30_000);
    comeBack();
    for (const name of stays) expect(found(network, name, key)).toEqual(read(undefined));
  });

  it(
    'deletes the value of a former owner that is back and has not handed it off, whatever was queried since',
    SLOW,
    () => {
      const { network, merge } = joining();
      const { key, stays, comeBack } = changedWithout(network, merge);
      network.lost = ofType('syncOpen');
      comeBack();
      expect(leftByDel(network, stays[0], 'another')).toBeNull();
      network.advance(30_000);
      expect(network.node(stays[0]).counters.fences).toBeGreaterThan(0);
      expect(leftByDel(network, stays[0], key)).toBeNull();
    },
  );

  it('deletes the value of a former owner that is down, although its coordinator has restarted since', SLOW, () => {
    const { network, merge } = joining();
    const { key, stays, comeBack } = changedWithout(network, merge);
    network.kill(stays[0]);
    network.restartEmpty(stays[0]);
    network.advance(5_000);
    leftByDel(network, stays[0], key);
    comeBack();
    for (const name of [...stays, 'n4']) expect(network.valueAt(name, key)).not.toBe('late');
    network.advance(30_000);
    expect(leftByDel(network, stays[0], key)).toBeUndefined();
  });

  it('deletes the value that only a future owner has', () => {
    const { network, merge } = joining();
    network.adopt(merge);
    const { key, stays } = movingKey(network);
    network.plant('n4', key, 'late', DB);
    network.nowMs += 1;
    expect(leftByDel(network, stays[0], key)).toBeNull();
    finish(network, merge);
    expect(found(network, stays[0], key)).toEqual(read(undefined));
    expect(found(network, 'n4', key)).toEqual(read(undefined));
  });

  it('leaves no tombstone once all members have confirmed that they hold nothing of slots they do not own', () => {
    const { network, merge } = joining();
    network.adopt(merge);
    const { key, stays } = movingKey(network);
    finish(network, merge);
    expect(leftByDel(network, stays[0], key)).toBeNull();
    network.advance(30_000);
    for (const name of [...stays, 'n4']) expect(leftByDel(network, name, key)).toBeUndefined();
  });

  it('leaves a tombstone if the slot has begun to move again before all members could confirm', () => {
    const { network, merge } = joining();
    network.adopt(merge);
    const done = finish(network, merge);
    const looks = vi.spyOn(CollectingReplica.prototype, 'findUnownedRecords');
    while (looks.mock.calls.length === 0) network.advance(1);
    looks.mockRestore();
    network.adopt(withoutMember(done, 'n4', false));
    const { key, stays } = movingKey(network);
    network.advance(2_000);
    for (const name of stays) expect(leftByDel(network, name, key)).toBeNull();
  });

  it('leaves no tombstone when a member goes down after all have confirmed, even if nothing was deleted before', () => {
    const { network, merge } = joining();
    network.adopt(merge);
    const { key, leaves, stays } = movingKey(network);
    finish(network, merge);
    network.advance(30_000);
    network.kill(leaves);
    network.advance(5_000);
    for (const name of stays) expect(leftByDel(network, name, key)).toBeUndefined();
  });

  it('leaves no tombstone where all members own every slot, though the ring has changed', () => {
    const network = new TestNetwork({ nodes: 2, antiEntropy: ANTI_ENTROPY });
    const merge = withMember(network.topology, network.member('n3'));
    network.adopt(merge);
    finish(network, merge);
    for (const name of network.nodes.keys()) expect(leftByDel(network, name, 'k')).toBeUndefined();
  });

  it('leaves no tombstone in a ring that has never changed, also on a node that was restarted', () => {
    const network = new TestNetwork({ nodes: 4, antiEntropy: ANTI_ENTROPY });
    const [first] = network.replicasOf('k') as [string];
    network.kill(first);
    network.restartEmpty(first);
    network.advance(5_000);
    expect(leftByDel(network, first, 'k')).toBeUndefined();
  });
});
