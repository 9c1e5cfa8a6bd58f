import { describe, expect, it } from 'vitest';
import { runAllSteps } from '../../../src/lib/steps.ts';
import type { WorkingLimits } from '../../../src/lib/working-memory.ts';
import { decodeBatch, encodeBatch, withHeader } from '../../../src/strong/machine/requests/batch.ts';
import { SLOW } from '../../support/long.ts';
import { MOVES, ShardedNodes } from '../shards/sharded-nodes.ts';
import { requestOf } from '../test-machine.ts';

const SMALL = { totalBytes: 1 << 20, heapBytes: 1 << 19 };
const LARGE = { totalBytes: 1 << 30, heapBytes: 1 << 29 };

function resize(nodes: ShardedNodes, name: string, limits: WorkingLimits): void {
  nodes.nodes.get(name)!.workingMemory.limits = limits;
  nodes.advance(1_500);
}

function limitsOfWrite(nodes: ShardedNodes, name: string): WorkingLimits | undefined {
  expect(nodes.client(name).call('SET k v')).toBe('+OK');
  return nodes.keyspaceOf(name).group.machine.databases.shared.context.workingLimits;
}

describe('The working limits of an entry', () => {
  it('are the least of the members, and follow them', () => {
    const nodes = new ShardedNodes({ shards: 1, replicas: 3 }, 3);
    resize(nodes, 'n2', SMALL);
    resize(nodes, 'n3', { ...LARGE, heapBytes: 300_000 });
    expect(limitsOfWrite(nodes, 'n1')).toEqual({ ...SMALL, heapBytes: 300_000 });
    for (const name of ['n2', 'n3']) resize(nodes, name, LARGE);
    expect(limitsOfWrite(nodes, 'n1')).toEqual(LARGE);
  });

  it.each(['leader', 'follower'])('include those of a %s that is down', role => {
    const nodes = new ShardedNodes({ shards: 1, replicas: 3, durability: 'sync' }, 3);
    const names = [...nodes.nodes.keys()];
    const small = names.find(name => nodes.keyspaceOf(name).group.leads === (role === 'leader'))!;
    resize(nodes, small, SMALL);
    nodes.kill(small);
    nodes.advance(5_000);
    expect(limitsOfWrite(nodes, names.find(name => name !== small)!)).toEqual(SMALL);
  });

  it.each([5, 6] as const)("are the leader's if it was proposed in version %d", version => {
    const requests = [requestOf('SET k v')];
    const proposed = encodeBatch({ version, time: { ms: 1, offsetMs: 2 }, limitBytes: 3, requests });
    const header = { version: 6, time: { ms: 4, offsetMs: 5 }, limitBytes: 6, workingLimits: SMALL } as const;
    expect(runAllSteps(decodeBatch(Buffer.from(withHeader(proposed, header))))).toMatchObject({ ...header, requests });
  });
});

it('Every node refuses a request that one voter could not hold, until that voter has grown', SLOW, () => {
  const nodes = new ShardedNodes({ shards: 2, replicas: 3 }, 4);
  nodes.advance(20_000);
  const small = nodes.keyspaceOf('n1').commands.describeShards().shards[1]!.voters[1]!;
  const setOnAll = (): readonly string[] =>
    [...nodes.nodes.keys()].map(name => nodes.client(name).call(`SET ${MOVES} ${'x'.repeat(300_000)}`));
  nodes.client('n1', `SET ${MOVES} v`);
  resize(nodes, small, SMALL);
  for (const reply of setOnAll()) expect(reply).toMatch(/^-OOM .* a node has 1 MiB: split it, or give/);
  // An idle shard has no polls, so a refusal must resume it.
  nodes.advance(5_000);
  resize(nodes, small, LARGE);
  setOnAll();
  nodes.advance(1_500);
  expect(new Set(setOnAll())).toEqual(new Set(['+OK']));
});
