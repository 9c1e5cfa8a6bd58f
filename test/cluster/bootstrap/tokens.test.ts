import { describe, expect, it } from 'vitest';
import { parseCluster } from '../../../src/cluster/topology/topology-wire.ts';
import { BootstrapNetwork } from './bootstrap-network.ts';

const NAMES = ['n1', 'n2', 'n3'];

describe('The tokens of a member', () => {
  it('are 256 in a new cluster', () => {
    const network = new BootstrapNetwork({ names: NAMES, expectNodes: 3, seed: 1, seeds: NAMES });
    for (const name of NAMES) network.start(name);
    expect(network.time.passUntil(() => network.allBootstrapped(), 2_000)).toBeDefined();
    expect(network.nodes.map(({ core }) => core.cluster?.tokens)).toEqual([256, 256, 256]);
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
