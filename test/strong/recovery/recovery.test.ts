import { describe, expect, it, vi } from 'vitest';
import type { BackupResult, Disk } from '../../../src/lib/ports/disk.ts';
import { DiskTable } from '../../../src/lib/ports/disk-tables.ts';
import { decodeState } from '../../../src/strong/member/persistence/replica-disk.ts';
import { SLOW } from '../../support/long.ts';
import { ShardedNodes } from '../shards/sharded-nodes.ts';

function restart(nodes: ShardedNodes, ...names: readonly string[]): void {
  nodes.bringBack(...names);
  nodes.advance(5_000);
}

it('a node that has lost its disk recovers the group from the replica of another node', () => {
  const nodes = new ShardedNodes({ durability: 'sync' });
  nodes.client('n1', 'SET k v');
  nodes.advance(200);
  nodes.stop('n1', 'n2');
  for (const name of ['n1', 'n2']) nodes.drives.delete(name);
  restart(nodes, 'n1', 'n2');
  const client = nodes.client('n1');
  expect(client.call('GET k')).toContain('COTERIE GROUPS BOOTSTRAP 0');
  expect(client.call('COTERIE GROUPS BOOTSTRAP 0')).toBe('+OK');
  nodes.advance(3_000);
  expect(nodes.replies(0, 'GET k')).toEqual(['v']);
});

describe('A replica that a forced recovery discards', () => {
  /** n1 returns with a write that the recovered group lacks. */
  function discarded() {
    const nodes = new ShardedNodes({ durability: 'sync' });
    const copies: ((made: BackupResult) => void)[] = [];
    nodes.backups = { make() {}, setAside: (_, done) => void copies.push(done) };
    nodes.stop('n3');
    nodes.advance(3_000);
    expect(nodes.client('n1').call('SET k only-here')).toBe('+OK');
    nodes.stop('n1', 'n2');
    restart(nodes, 'n3');
    expect(nodes.client('n3').call('COTERIE GROUPS BOOTSTRAP 0 FORCE')).toBe('+OK');
    const opened = vi.spyOn(nodes, 'diskOf');
    restart(nodes, 'n1');
    const isOnDisk = (): boolean => {
      let isFound = false;
      const disk: Disk = opened.mock.results.at(-1)!.value;
      disk.scan(Uint8Array.of(DiskTable.strongRecord), Uint8Array.of(DiskTable.otherStrongRecord + 1), {
        entry: ({ value }) => {
          isFound ||= value.includes('only-here');
        },
        damaged() {},
        end() {},
      });
      nodes.advance(200);
      return isFound;
    };
    return { nodes, copies, isOnDisk, votes: () => nodes.keyspaceOf('n1').group.isVoter };
  }

  it('stays on disk until a copy has succeeded, and its node votes only then', SLOW, () => {
    const { nodes, copies, isOnDisk, votes } = discarded();
    copies.pop()!({ error: 'ERR no space left on device' });
    nodes.advance(31_000);
    expect([isOnDisk(), votes(), copies.length]).toEqual([true, false, 1]);
    expect(nodes.client('n1').call('SET k new')).toBe('+OK');
    copies.pop()!({ path: '/data/set-aside' });
    nodes.advance(5_000);
    expect([isOnDisk(), votes(), copies.length]).toEqual([false, true, 0]);
  });

  it('has a state that includes all its pages, even if the end of its log changes many', SLOW, () => {
    const nodes = new ShardedNodes({ durability: 'sync' });
    nodes.backups = { make() {}, setAside() {} };
    const leader = nodes.keyspaceOf('n1').shards.root.view.leader!;
    const [first, second] = ['n1', 'n2', 'n3'].filter(name => name !== leader) as [string, string];
    nodes.stop(first, second);
    nodes.client(leader).send(`EVAL "for i = 1, 5000 do redis.call('HSET', 'h', i, string.rep('x', 900)) end" 0`);
    nodes.advance(1_000);
    nodes.stop(leader);
    restart(nodes, first);
    expect(nodes.client(first).call('COTERIE GROUPS BOOTSTRAP 0 FORCE')).toBe('+OK');
    const opened = vi.spyOn(nodes, 'diskOf');
    restart(nodes, leader);
    const valuesIn = (table: number): readonly Buffer[] => {
      const values: Buffer[] = [];
      const disk: Disk = opened.mock.results.at(-1)!.value;
      const entry = ({ value }: { value: Buffer }): void => void values.push(Buffer.from(value));
      disk.scan(Uint8Array.of(table), Uint8Array.of(table + 1), { entry, damaged() {}, end() {} });
      nodes.advance(1_000);
      return values;
    };
    const indexes = new Set(valuesIn(DiskTable.strongPage).map(page => page.readDoubleBE()));
    expect([...indexes]).toEqual([decodeState(valuesIn(DiskTable.strongState)[0]!).applied]);
  });

  it('is copied by the next process after a crash', SLOW, () => {
    const { nodes, copies, isOnDisk, votes } = discarded();
    nodes.stop('n1');
    restart(nodes, 'n1');
    expect([isOnDisk(), votes(), copies.length]).toEqual([true, false, 2]);
  });
});
