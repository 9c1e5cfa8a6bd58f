import { describe, expect, it } from 'vitest';
import { EpochBarrier } from '../../../src/cluster/ring-changes/epoch-barrier.ts';
import { bootstrapTopology, type Topology } from '../../../src/cluster/topology/topology.ts';
import { GroupNetwork, member } from './group-network.ts';

const NAMES = ['n1', 'n2', 'n3'];
const at = (epoch: number): Topology => ({ ...bootstrapTopology(NAMES.map(member)), epoch });

describe('A member that is ready for an epoch', () => {
  it('adopts it when all awaited members are ready for it, or for a later one', () => {
    const epochBarrier = new EpochBarrier();
    epochBarrier.peerReady('n2', 3);
    epochBarrier.peerReady('n2', 1);
    epochBarrier.ready(at(2), 0);
    expect(epochBarrier.due(0, () => ['n2', 'n3'])).toBeUndefined();
    epochBarrier.peerReady('n3', 1);
    expect(epochBarrier.due(0, () => ['n2', 'n3'])).toBeUndefined();
    epochBarrier.peerReady('n3', 2);
    expect(epochBarrier.due(0, () => ['n2', 'n3'])?.epoch).toBe(2);
  });

  it('adopts it when another member has, whichever members are awaited', () => {
    const epochBarrier = new EpochBarrier();
    epochBarrier.adoptedElsewhere(1);
    epochBarrier.ready(at(2), 0);
    expect(epochBarrier.due(0, () => ['n2'])).toBeUndefined();
    epochBarrier.adoptedElsewhere(2);
    expect(epochBarrier.due(0, () => ['n2'])?.epoch).toBe(2);
  });

  it('adopts it after a second, and waits for the next one again', () => {
    const epochBarrier = new EpochBarrier();
    epochBarrier.ready(at(2), 0);
    expect(epochBarrier.due(999, undefined)).toBeUndefined();
    expect(epochBarrier.due(1_000, undefined)?.epoch).toBe(2);
    epochBarrier.adopted(at(2));
    expect(epochBarrier.due(2_000, () => [])).toBeUndefined();
    epochBarrier.ready(at(3), 2_000);
    expect(epochBarrier.due(2_999, undefined)).toBeUndefined();
  });

  it('forgets nodes that are no members any more', () => {
    const epochBarrier = new EpochBarrier();
    epochBarrier.peerReady('n2', 9);
    epochBarrier.peerReady('n9', 9);
    epochBarrier.adopted(at(2));
    epochBarrier.ready(at(3), 0);
    expect(epochBarrier.due(0, () => ['n2'])?.epoch).toBe(3);
    expect(epochBarrier.due(0, () => ['n9'])).toBeUndefined();
  });
});

/** Three members that know a new epoch. One of them is slow to prepare for it. */
function slowOne() {
  const network = new GroupNetwork(NAMES);
  expect(network.until(() => network.leader !== undefined)).toBe(true);
  network.pass(1_000);
  const slow = NAMES.find(name => name !== network.leader)!;
  network.slow.add(slow);
  network.mustMerge = new Set([slow]);
  network.node(network.leader!).agent.request({ type: 'leave', name: slow, epoch: 1 }, () => {});
  expect(network.until(() => network.node(slow).agent.latest.epoch === 2)).toBe(true);
  return { network, slow, epochs: () => network.epochs() };
}

describe('Members', () => {
  it('adopt an epoch together, as soon as the last of them is ready', () => {
    const { network, slow, epochs } = slowOne();
    network.pass(300);
    expect(epochs()).toEqual([1, 1, 1]);
    network.getReady(slow);
    network.pass(100);
    expect(epochs()).toEqual([2, 2, 2]);
  });

  it('do not wait for a dead one', () => {
    const { network, slow, epochs } = slowOne();
    network.stop(slow);
    network.pass(200);
    expect(epochs()).toEqual([2, 2]);
  });

  it('adopt the epoch after a second without the slow one, which follows when it is ready', () => {
    const { network, slow } = slowOne();
    network.pass(1_200);
    const epochOf = (name: string) => network.node(name).agent.topology.epoch;
    expect(NAMES.filter(name => name !== slow).map(epochOf)).toEqual([2, 2]);
    expect(epochOf(slow)).toBe(1);
    network.getReady(slow);
    expect(epochOf(slow)).toBe(2);
  });

  it('adopt the epoch even if the leader fails after they have reported to it', () => {
    const { network, slow } = slowOne();
    network.pass(200);
    network.stop(network.leader!);
    network.getReady(slow);
    network.pass(1_000);
    expect(network.epochs()).toEqual([2, 2]);
  });

  it('adopt the epoch when they see a request of another member that has', () => {
    const { network, slow } = slowOne();
    const other = NAMES.find(name => name !== slow && name !== network.leader)!;
    const { agent } = network.node(other);
    agent.sawEpoch(slow, 2);
    agent.tryAdopt();
    expect(agent.topology.epoch).toBe(2);
  });

  it('wait if they only hear of the epoch', () => {
    const { network, slow } = slowOne();
    const other = NAMES.find(name => name !== slow && name !== network.leader)!;
    const { agent } = network.node(other);
    agent.receive(slow, { type: 'epoch', epoch: 2 });
    agent.tryAdopt();
    expect(agent.topology.epoch).toBe(1);
  });
});
