import { describe, expect, it } from 'vitest';
import { advanced, withoutMember } from '../../../src/cluster/topology/topology.ts';
import type { ConvergenceResult } from '../../../src/engine/database.ts';
import { joining } from '../joining.ts';
import { between, EVENTUAL, ofType, TestNetwork } from '../test-network.ts';

function convergence(network: TestNetwork, name = 'n1', waitMs = 0): ConvergenceResult[] {
  const results: ConvergenceResult[] = [];
  network.node(name).engine.convergence.run(network.keyspace(name, 0), result => results.push(result));
  network.advance(waitMs);
  return results;
}

function sync(network: TestNetwork, name: string): (string | undefined)[] {
  const results: (string | undefined)[] = [];
  network.node(name).engine.antiEntropy.sync(network.keyspace(name, 0), unavailable => results.push(unavailable));
  return results;
}

const fiveNodes = () => new TestNetwork({ nodes: 5, keyspaces: [EVENTUAL] });

describe('COTERIE CONVERGED', () => {
  it('counts the slots whose replicas differ, including those that the queried node does not hold', () => {
    const network = fiveNodes();
    for (let i = 0; i < 50; i++) network.set('n1', `same ${i}`, 'v', 0);
    network.settle();
    expect(convergence(network)).toEqual([{ differing: 0 }]);
    const keys = ['a', 'b', 'c', 'd'];
    for (const key of keys) network.plant(network.replicasOf(key, 0)[1]!, key, 'only here', 0);
    for (const { name } of network.nodes.values()) expect(convergence(network, name)).toEqual([{ differing: 4 }]);
  });

  it('counts the slots that a replica is rebuilding as different', () => {
    const network = new TestNetwork({ nodes: 3, keyspaces: [EVENTUAL] });
    network.keyspace('n2', 0).rebuild.begin(5);
    expect(convergence(network)).toEqual([{ differing: 1 }]);
  });

  it('names the node that did not respond', () => {
    const network = fiveNodes();
    network.lost = message => message.type === 'convergenceReply' && message.from === 'n4';
    expect(convergence(network, 'n1', 5_100)).toEqual([{ unavailable: 'n4 did not answer in 5000 ms' }]);
    // The request is sent once, and again every 500 ms.
    expect(network.sent.filter(between('n1', 'n4', 'convergence'))).toHaveLength(10);
    network.cut('n1', 'n3');
    expect(convergence(network)).toEqual([{ unavailable: 'n3 cannot be reached' }]);
  });

  it('repeats its request to nodes that have not responded', () => {
    const network = fiveNodes();
    let lost = 0;
    network.lost = message => message.type === 'convergence' && message.to === 'n4' && lost++ < 2;
    expect(convergence(network, 'n1', 1_100)).toEqual([{ differing: 0 }]);
  });

  it('fails when a link breaks, and counts each response once', () => {
    const network = fiveNodes();
    network.hold(ofType('convergenceReply'));
    const results = convergence(network);
    network.cut('n1', 'n5');
    expect(results).toEqual([{ unavailable: 'n5 cannot be reached' }]);
    network.release();
    expect(results).toHaveLength(1);
  });

  it('fails when the ring changes', () => {
    const { network, merge } = joining();
    network.hold(ofType('convergenceReply'));
    const results = convergence(network);
    network.adopt(merge);
    expect(results).toEqual([{ unavailable: 'the ring has changed' }]);
  });

  it('refuses a ninth check at a time', () => {
    const network = fiveNodes();
    network.hold(ofType('convergence'));
    const all = Array.from({ length: 9 }, () => convergence(network));
    expect(all.map(results => results.length)).toEqual([0, 0, 0, 0, 0, 0, 0, 0, 1]);
    expect(all[8]).toEqual([{ unavailable: 'too many convergence checks are running' }]);
    network.release();
    expect(all[0]).toEqual([{ differing: 0 }]);
  });
});

describe('COTERIE SYNC', () => {
  it('replies when the node is equal to the other replicas', () => {
    const network = new TestNetwork({ nodes: 3, keyspaces: [EVENTUAL] });
    network.plant('n2', 'k', 'v', 0);
    network.plant('n1', 'q', 'w', 0);
    const results = sync(network, 'n1');
    expect(results).toEqual([]);
    network.advance(60);
    expect(results).toEqual([undefined]);
    expect(['n1', 'n2'].map(name => network.valueAt(name, 'k', 0))).toEqual(['v', 'v']);
    expect(['n1', 'n2', 'n3'].map(name => network.valueAt(name, 'q', 0))).toEqual(['w', 'w', 'w']);
  });

  it('waits for a new round if one is in progress, which may have missed the latest writes', () => {
    const network = new TestNetwork({ nodes: 2, keyspaces: [EVENTUAL] });
    network.hold(between('n2', 'n1', 'syncRoot'));
    sync(network, 'n1');
    network.advance(40);
    network.plant('n2', 'late', 'v', 0);
    const results = sync(network, 'n1');
    network.release();
    network.advance(60);
    expect(results).toEqual([undefined]);
    expect(network.valueAt('n1', 'late', 0)).toBe('v');
  });

  it('names the replica that did not respond or cannot be reached', () => {
    const network = new TestNetwork({ nodes: 3, keyspaces: [EVENTUAL] });
    network.lost = between('n2', 'n1', 'syncRoot');
    const silent = sync(network, 'n1');
    network.advance(3000);
    expect(silent).toEqual(['n2 did not answer']);
    network.cut('n1', 'n3');
    expect(sync(network, 'n1')).toEqual(['n3 cannot be reached']);
  });

  it('fails when a node that it waits for is no longer a replica', () => {
    const network = new TestNetwork({ nodes: 3, keyspaces: [EVENTUAL] });
    const merge = withoutMember(network.topology, 'n3', false);
    const results = sync(network, 'n1');
    for (const topology of [merge, advanced(merge), advanced(advanced(merge))]) network.adopt(topology);
    expect(results).toEqual(['the ring has changed']);
  });

  it('names the replica that was not compared because it is merging slots', () => {
    const { network, merge } = joining();
    network.lost = between('n4', 'n1', 'syncOpen');
    network.adopt(merge);
    const results = sync(network, 'n1');
    network.advance(20);
    expect(results).toEqual(['n4 is merging slots that it will own']);
  });

  it('names the replica that was not compared because it is rebuilding', () => {
    const network = new TestNetwork({ nodes: 3, keyspaces: [EVENTUAL] });
    network.plant('n1', 'k', 'v', 0);
    network.kill('n2');
    network.restartEmpty('n2');
    network.lost = ({ from, type }) => from === 'n2' && type !== 'syncRoot';
    const results = sync(network, 'n1');
    network.advance(100);
    expect(results).toEqual(['n2 is rebuilding']);
  });
});
