import { describe, expect, it } from 'vitest';
import type { KeyspacePolicy } from '../../src/engine-host/policy.ts';
import { MessageType } from '../../src/engine-host/wire/message-type.ts';
import { EVENTUAL, QUORUM } from '../dynamo/test-network.ts';
import { RegionNodes } from './region-nodes.ts';

const LOCAL: KeyspacePolicy = { ...EVENTUAL, read: 'local-one', write: 'local-one' };
const LOCAL_QUORUM: KeyspacePolicy = { ...QUORUM, read: 'local-quorum', write: 'local-quorum' };
const KEYS = Array.from({ length: 12 }, (_, i) => `k${i}`);

describe('Commands on a whole keyspace at local-one use another region', () => {
  function expectWholeKeyspace(nodes: RegionNodes, name: string): void {
    const commands = ['DBSIZE', 'KEYS k7', 'SCAN 0 MATCH k7 COUNT 100', 'FLUSHDB', 'DBSIZE'];
    const replies = commands.map(line => nodes.call(name, line));
    expect(replies).toEqual([':12', '*1 $2 k7', '*2 $1 0 *1 $2 k7', '+OK', ':0']);
  }

  it('while this one joins', () => {
    const nodes = new RegionNodes('a1', { keyspaces: [LOCAL, LOCAL_QUORUM], alone: true }).form();
    for (const key of KEYS) nodes.call('a1', `SET ${key} v`);
    nodes.roundTripMs = 80;
    const b1 = nodes.start('b1', { alone: false, expectNodes: 99 });
    const { lost } = nodes;
    // Without anti-entropy the transfer does not end.
    nodes.lost = envelope => envelope.bytes[0] === MessageType.syncOpen || lost(envelope);
    nodes.until(() => b1.cluster?.topology.change?.phase === 'merge');
    expectWholeKeyspace(nodes, 'b1');
    expect(nodes.call('b1', 'DBSIZE', 1)).toMatch(/^-UNAVAILABLE this region has no replicas while it joins/);
  });

  it('while the local replica of a slot is down', () => {
    const nodes = new RegionNodes('a1 b1 b2', { keyspaces: [{ ...LOCAL, replicas: 1 }] }).form();
    for (const key of KEYS) nodes.call('a1', `SET ${key} v`);
    nodes.crash('b2');
    expectWholeKeyspace(nodes, 'b1');
  });
});

describe('A cluster client', () => {
  it('hears of no node in another region, even if the local replica of a slot is down', () => {
    const nodes = new RegionNodes('a1 b1 b2', { keyspaces: [{ ...LOCAL, replicas: 1 }] }).form();
    const names = new Map([...nodes.nodes.keys()].map(name => [nodes.call(name, 'CLUSTER MYID').slice(-40), name]));
    const listedBy = (subcommand: string): string => {
      const ids = new Set(nodes.call('b1', `CLUSTER ${subcommand}`).match(/[0-9a-f]{40}/g));
      return Array.from(ids, id => names.get(id))
        .sort()
        .join();
    };
    expect(['SLOTS', 'SHARDS', 'NODES'].map(listedBy)).toEqual(['b1,b2', 'b1,b2', 'b1,b2']);
    nodes.crash('b2');
    nodes.until(() => nodes.node('b1').member.memberOf('b2')!.status === 'dead');
    expect(['SLOTS', 'SHARDS', 'NODES'].map(listedBy)).toEqual(['b1', 'b1', 'b1,b2']);
    expect(nodes.call('b1', 'CLUSTER SLOTS')).toMatch(/^\*1 \*3 :0 :16383 /);
  });
});
