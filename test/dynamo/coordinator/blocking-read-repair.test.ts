import { describe, expect, it, vi } from 'vitest';
import { advanced, withMember } from '../../../src/cluster/topology/topology.ts';
import { WriteCoordinator } from '../../../src/dynamo/coordinator/write-coordinator.ts';
import { Keyspace } from '../../../src/dynamo/keyspace/keyspace.ts';
import { SLOW } from '../../support/long.ts';
import { joining, movingKey } from '../joining.ts';
import { about, between, only, QUORUM, read, TestNetwork } from '../test-network.ts';

const BLOCKING = { ...QUORUM, db: 5, name: 'blocking', readRepair: 'blocking' } as const;
const DB = BLOCKING.db;
const NOTHING = read(undefined);

function threeNodes(): TestNetwork {
  return new TestNetwork({ nodes: 3, keyspaces: [QUORUM, BLOCKING] });
}

/** The other replicas, in the order in which `n1` queries them. */
const [ASKED, SPARED] = threeNodes()
  .replicasOf('k', DB)
  .filter(name => name !== 'n1') as [string, string];

/** n1 alone has a write that was never acknowledged. It is read at n1. Then n1 is lost, and the key is read again. */
function readTwice(network: TestNetwork, db: number, value: string | undefined) {
  network.plant('n1', 'k', value, db);
  const first = network.get('n1', 'k', db);
  network.settle();
  const outcome = only(first);
  network.kill('n1');
  const second = network.get(ASKED, 'k', db);
  network.settle();
  return [outcome, only(second)];
}

describe('A read with blocking repair', () => {
  it('is answered when R replicas hold what it found, so that no later read finds less', () => {
    const network = threeNodes();
    network.lost = about(SPARED);
    network.plant('n1', 'k', 'v', DB);
    network.hold(between(ASKED, 'n1', 'replicated'));
    const outcome = network.get('n1', 'k', DB);
    network.settle();
    expect([outcome, network.valueAt(ASKED, 'k', DB)]).toEqual([[], 'v']);
    network.release();
    expect(only(outcome)).toEqual(read('v'));
    expect(network.node('n1').counters.blockingRepairs).toBe(1);
    expect(readTwice(threeNodes(), DB, 'v')).toEqual([read('v'), read('v')]);
  });

  it.each(['pending', 'acknowledged'])("does not repeat its coordinator's write that is %s", state => {
    const network = threeNodes();
    network.store('n1', 'k', 'old', DB);
    network.hold(({ type }) => type === 'readReply' || (state === 'pending' && type === 'replicated'));
    const outcome = network.write('n1', 'k', { kind: 'expire', atMs: 0, condition: 'expiring' }, DB);
    network.settle();
    network.store('n1', 'k', 'new', DB);
    network.sent.length = 0;
    network.release();
    expect(only(outcome)).toEqual({ status: 'written', applied: false, before: undefined });
    expect([network.node('n1').counters.blockingRepairs, network.sent]).toEqual([0, []]);
  });

  it('otherwise may find less, if the reply arrived and the repair was lost with the coordinator', () => {
    const network = threeNodes();
    network.lost = ({ type }) => type === 'replicate';
    network.plant('n1', 'k', 'v', 1);
    const first = network.get('n1', 'k', 1);
    network.settle();
    network.kill('n1');
    const second = network.get(ASKED, 'k', 1);
    network.settle();
    expect([only(first), only(second)]).toEqual([read('v'), NOTHING]);
  });

  it('brings tombstones to R replicas, too', () => {
    const network = threeNodes();
    for (const name of [ASKED, SPARED]) network.plant(name, 'k', 'old', DB);
    network.nowMs += 1000;
    expect(readTwice(network, DB, undefined)).toEqual([NOTHING, NOTHING]);
  });

  it('sends nothing and does not wait if R replicas hold the newest version', () => {
    const network = threeNodes();
    network.store('n1', 'k', 'v', DB);
    network.sent.length = 0;
    const outcome = network.get('n1', 'k', DB);
    network.settle();
    expect(only(outcome)).toEqual(read('v'));
    expect(network.sent).toHaveLength(2);
    const nothing = network.get('n1', 'l', DB);
    network.settle();
    expect(only(nothing)).toEqual(NOTHING);
    expect(network.node('n1').counters.blockingRepairs).toBe(0);
  });

  it('returns what it has brought to R replicas, not what this node received meanwhile', () => {
    const network = threeNodes();
    network.plant('n1', 'k', 'v', DB);
    network.hold(({ type }) => type === 'replicated');
    const outcome = network.get('n1', 'k', DB);
    network.settle();
    network.nowMs += 1000;
    network.plant('n1', 'k', 'newer', DB);
    network.release();
    expect(only(outcome)).toEqual(read('v'));
  });

  it('returns the newer version that a replica has by now', () => {
    const network = threeNodes();
    network.lost = about(SPARED);
    network.plant('n1', 'k', 'v', DB);
    network.hold(({ type }) => type === 'replicate');
    const outcome = network.get('n1', 'k', DB);
    network.settle();
    network.nowMs += 1;
    network.plant(ASKED, 'k', 'newer', DB);
    network.release();
    expect(only(outcome)).toEqual(read('newer'));
    expect(network.node('n1').counters.restamps).toBe(0);
  });

  it('does not count copies on rebuilding replicas', () => {
    const network = threeNodes();
    network.lost = ({ type }) => type.startsWith('sync');
    network.restartEmpty(ASKED);
    network.lost = ({ from, to, type }) =>
      type.startsWith('sync') || (from === 'n1' && to === SPARED && type === 'replicate');
    network.store('n1', 'k', 'v', DB);
    expect(network.valueAt(ASKED, 'k', DB)).toBe('v');
    const outcome = network.get('n1', 'k', DB);
    network.advance(400);
    expect(outcome).toEqual([]);
    network.advance(200);
    expect(only(outcome).status).toBe('unavailable');
  });

  it('returns UNAVAILABLE within the read timeout if too few replicas acknowledge the repair', () => {
    const network = threeNodes();
    network.plant('n1', 'k', 'v', DB);
    network.lost = ({ type }) => type === 'replicate';
    const outcome = network.get('n1', 'k', DB);
    network.advance(480);
    expect(outcome).toEqual([]);
    network.advance(60);
    expect(only(outcome)).toEqual({ status: 'unavailable', reason: '1 of 2 replicas acknowledged in 500 ms' });
    expect(network.node('n1').counters.unavailable).toBe(1);
  });

  it("reports the repair's time budget in whole milliseconds, whatever the clock's resolution", () => {
    const network = threeNodes();
    network.plant('n1', 'k', 'v', DB);
    network.lost = ({ type }) => type === 'replicate';
    network.hold(({ type }) => type === 'readReply');
    const outcome = network.get('n1', 'k', DB);
    network.settle();
    network.nowMs += 11.698766;
    network.release();
    network.advance(540);
    expect(only(outcome)).toEqual({ status: 'unavailable', reason: '1 of 2 replicas acknowledged in 488 ms' });
  });
});

describe('A read with blocking repair while its slot moves', () => {
  /**
   * Two of the slot's owners stay, and n4 is to replace the third, which leaves. An unacknowledged write has reached
   * one that stays and the one that leaves. The latter reads it, and then the write's coordinator is lost. Then comes
   * the cutover.
   *
   * @param knows whether the leaving owner has adopted the change. If not, n4 has not waited for it because it
   *   considers it dead.
   */
  function readBeforeAndAfter(knows: boolean) {
    const repairing = { ...QUORUM, readRepair: 'blocking' } as const;
    const network = new TestNetwork({ nodes: 3, keyspaces: [repairing], antiEntropy: { intervalMs: 600_000 } });
    const merge = withMember(network.topology, network.member('n4'));
    const probe = joining();
    probe.network.adopt(probe.merge);
    const { key, leaves, stays } = movingKey(probe.network);
    const [lost, other] = stays;
    network.adopt(merge, knows ? undefined : [lost, other, 'n4']);
    network.node('n4').cluster.peerOf(leaves)!.alive = knows;
    network.advance(5_000);
    expect(network.node('n4').cluster.progress().left).toBe(0);
    network.lost = ({ from, to, type }) => type === 'replicate' && from === lost && to !== leaves;
    const written = network.set(lost, key, 'v');
    network.settle();
    expect([written, network.valueAt(leaves, key), network.valueAt('n4', key)]).toEqual([[], 'v', undefined]);
    network.node(leaves).cluster.peerOf(other)!.suspect = true;
    const before = network.get(leaves, key);
    network.settle();
    const early = [...before];
    network.adopt(merge, knows ? [] : [leaves]);
    // A read without a response is retried.
    if (early.length === 0) network.advance(120);
    network.kill(lost);
    network.lost = () => false;
    network.adopt(advanced(merge), [leaves, other, 'n4']);
    const after = network.get(other, key);
    network.settle();
    return { early, before: only(before), after: only(after) };
  }

  it('is answered when R replicas of the other set hold what it found, too, because reads go there after the cutover', () => {
    expect(readBeforeAndAfter(true)).toEqual({ early: [read('v')], before: read('v'), after: read('v') });
  });

  it('is not answered by nodes at a later epoch if its coordinator has not adopted the change', () => {
    expect(readBeforeAndAfter(false)).toEqual({ early: [], before: read('v'), after: read('v') });
  });

  it('could otherwise find a value that the next read does not find', SLOW, () => {
    const acceptsReads = vi.spyOn(Keyspace.prototype, 'acceptsReads');
    acceptsReads.mockImplementation(function (this: Keyspace, slot, epoch) {
      return this.placement.acceptsReads(slot, epoch);
    });
    const reads = readBeforeAndAfter(false);
    acceptsReads.mockRestore();
    expect(reads).toEqual({ early: [read('v')], before: read('v'), after: NOTHING });
  });
});

describe('A planted bug: a blocking repair that does not wait', () => {
  it('finds a value and then nothing', () => {
    const ensureHeld = vi.spyOn(WriteCoordinator.prototype, 'ensureHeld');
    ensureHeld.mockImplementation((...args) =>
      args[6].complete({ status: 'written', applied: true, before: undefined }),
    );
    expect(readTwice(threeNodes(), DB, 'v')).toEqual([read('v'), NOTHING]);
    ensureHeld.mockRestore();
  });
});
