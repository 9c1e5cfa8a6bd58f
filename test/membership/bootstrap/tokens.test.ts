import { describe, expect, it } from 'vitest';
import { parseCluster } from '../../../src/topology/topology-wire.ts';
import { BootstrapNetwork } from './bootstrap-network.ts';

const NAMES = ['n1', 'n2', 'n3'];
const TOO_OLD =
  'n3 runs a version of Coterie that is too old for this cluster, whose members have 256 tokens: start it with the version of the others';

function networkOf(expectNodes: number, former: Set<string>): BootstrapNetwork {
  return new BootstrapNetwork({ names: NAMES, expectNodes, seed: 1, seeds: NAMES, former });
}

function reasons(network: BootstrapNetwork, name: string): (string | undefined)[] {
  return network.node(name).events.map(event => (event.type === 'refused' ? event.reason : undefined));
}

describe('The tokens of a member', () => {
  it('are 256 if all bootstrap members know that number', () => {
    const network = networkOf(3, new Set());
    for (const name of NAMES) network.start(name);
    expect(network.time.runUntil(() => network.allBootstrapped(), 2_000)).toBeDefined();
    expect(network.nodes.map(({ core }) => core.cluster?.tokens)).toEqual([256, 256, 256]);
  });

  it.each(['n2', 'n3'])('are 4,096 if %s runs version 0.1.0 when the cluster is bootstrapped', former => {
    const network = networkOf(3, new Set([former]));
    for (const name of NAMES) network.start(name);
    expect(network.time.runUntil(() => network.allBootstrapped(), 2_000)).toBeDefined();
    expect(network.nodes.map(({ core }) => core.cluster?.tokens)).toEqual([4_096, 4_096, 4_096]);
  });

  it('keep a node of version 0.1.0 from joining if they are 256', () => {
    const network = networkOf(2, new Set(['n3']));
    for (const name of ['n1', 'n2']) network.start(name);
    const { core } = network.node('n1');
    expect(network.time.runUntil(() => core.cluster !== undefined, 20_000)).toBeDefined();
    network.start('n3');
    expect(network.time.runUntil(() => network.node('n3').events.length > 0, 2_000)).toBeDefined();
    expect(reasons(network, 'n3')).toEqual([TOO_OLD]);
  });

  it('keep a member from returning with version 0.1.0 if they are 256', () => {
    const former = new Set<string>();
    const network = networkOf(3, former);
    for (const name of NAMES) network.start(name);
    expect(network.time.runUntil(() => network.allBootstrapped(), 2_000)).toBeDefined();
    network.stop('n3');
    former.add('n3');
    network.node('n3').events = [];
    network.start('n3');
    expect(network.time.runUntil(() => network.node('n3').events.length > 0, 5_000)).toBeDefined();
    expect(reasons(network, 'n3')).toEqual([TOO_OLD]);
  });

  it('are 4,096 in a cluster whose identity does not state them', () => {
    const at = { host: 'h', port: 1 };
    const member = { name: 'n1', place: 'n1', joinedAt: 1, zone: '', weight: 1, bus: at, client: at };
    const topology = { epoch: 1, removedAt: 0, members: [member], departing: [] };
    const identity = { id: 'a'.repeat(32), hashKey: [1, 2], topology };
    expect(parseCluster(identity)?.tokens).toBe(4_096);
    expect(parseCluster({ ...identity, tokens: 0 })).toBeUndefined();
  });
});
