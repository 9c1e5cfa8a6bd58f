import { describe, expect, it, vi } from 'vitest';
import type { NodeOptions } from '../../src/node/options/node-options.ts';
import { slotOf } from '../../src/protocol/redis/slots.ts';
import { leaderlessOf } from '../../src/sim/checkers/stored-keyspace.ts';
import { QUORUM, SLOPPY } from '../dynamo/test-network.ts';
import { ALONE, alone, BATCHED, meetThird, restart, run, SYNC, storeOf } from './nodes-with-disks.ts';
import { client, type Nodes, STORE, three } from './test-nodes.ts';

describe('A node that restarts with its disk', () => {
  it('has every acknowledged write of a sync keyspace: values, expiries and deletions, with their versions', () => {
    const nodes = alone();
    const n1 = nodes.nodes.get('n1')!;
    run(nodes, n1, 'SET a 1');
    run(nodes, n1, 'SET b 2 PX 60000');
    run(nodes, n1, 'SET c 3');
    run(nodes, n1, 'DEL c');
    const before = run(nodes, n1, 'COTERIE EXPLAIN a');
    const again = restart(nodes, 'n1');
    nodes.advance(100);
    expect(run(nodes, again, 'MGET a b c')).toBe('*3\r\n$1\r\n1\r\n$1\r\n2\r\n$-1\r\n');
    expect(Number(run(nodes, again, 'PTTL b').slice(1))).toBeGreaterThan(50_000);
    expect(run(nodes, again, 'COTERIE EXPLAIN a')).toBe(before);
    expect(again.cluster!.id).toBe(n1.cluster!.id);
    expect(again.actor).not.toBe(n1.actor);
  });

  it('acknowledges a write to a sync keyspace only after the flush', () => {
    const nodes = alone();
    const { execute, output } = client(nodes.nodes.get('n1')!);
    execute('SET a 1');
    expect(output()).toBe('');
    nodes.advance(20);
    expect(output()).toBe('+OK\r\n');
  });

  it('holds back replies behind a SET until that is on disk or has failed', () => {
    const nodes = alone();
    const { execute, output } = client(nodes.nodes.get('n1')!);
    const pipeline = ['SET a 1', 'GET a', 'SET a 2', 'PING', 'GET a'];
    for (const command of pipeline) expect(execute(command)).toBe(true);
    expect(output()).toBe('');
    nodes.advance(20);
    expect(output()).toBe('+OK\r\n$1\r\n1\r\n+OK\r\n+PONG\r\n$1\r\n2\r\n');
    nodes.drives.get('n1')!.isFull = true;
    for (const command of ['SET a 3', 'PING']) execute(command);
    nodes.advance(20);
    expect(output()).toMatch(/^-UNAVAILABLE Errors writing to the data directory: .*No space left.*\r\n\+PONG\r\n$/);
  });

  it('retries a failed flush until the disk has free space, and then calls back', () => {
    const nodes = alone();
    const n1 = nodes.nodes.get('n1')!;
    run(nodes, n1, 'SET a 1', 1);
    nodes.drives.get('n1')!.isFull = true;
    run(nodes, n1, 'SET a 2', 1);
    let callbacks = 0;
    n1.storage!.retryUntilDurable(() => callbacks++);
    nodes.advance(3_000);
    expect(callbacks).toBe(0);
    nodes.drives.get('n1')!.isFull = false;
    nodes.advance(3_000);
    expect(callbacks).toBe(1);
  });

  it('issues timestamps above its earlier ones, even if its wall clock was set back', () => {
    const nodes = alone();
    const n1 = nodes.nodes.get('n1')!;
    nodes.wallOffsetsMs.set('n1', 1_000);
    run(nodes, n1, 'SET a 1');
    nodes.wallOffsetsMs.set('n1', 0);
    const again = restart(nodes, 'n1');
    nodes.advance(100);
    expect(leaderlessOf(again)!.context.stamps.last).toBeGreaterThanOrEqual(leaderlessOf(n1)!.context.stamps.last);
    run(nodes, again, 'SET a 2');
    expect(run(nodes, again, 'GET a')).toBe('$1\r\n2\r\n');
  });

  it('replies LOADING until it has read its disk, to PING as well, but not to INFO', () => {
    const nodes = alone();
    const again = restart(nodes, 'n1');
    const lastStep = vi.spyOn(again.storage!, 'retryUntilDurable').mockImplementationOnce(() => {});
    nodes.advance(100);
    expect(again.member.isLoading).toBe(true);
    const { execute, output } = client(again);
    for (const command of ['GET a', 'SET a 1', 'PING', 'DBSIZE']) execute(command);
    expect(output()).toBe('-LOADING Redis is loading the dataset in memory\r\n'.repeat(4));
    execute('INFO persistence');
    expect(output()).toContain('loading:1');
    again.storage!.retryUntilDurable(lastStep.mock.calls[0]![0]);
    nodes.advance(100);
    execute('GET a');
    expect(output()).toBe('$-1\r\n');
  });

  it('accepts and keeps a cluster-wide CONFIG SET while it loads its keys', () => {
    const nodes = alone();
    const again = restart(nodes, 'n1');
    const lastStep = vi.spyOn(again.storage!, 'retryUntilDurable').mockImplementationOnce(() => {});
    nodes.advance(100);
    expect(run(nodes, again, 'CONFIG SET notify-keyspace-events AKE', 0, 20)).toBe('+OK\r\n');
    expect(run(nodes, again, 'ACL SETUSER ann')).toContain('this node is loading its data directory');
    again.storage!.retryUntilDurable(lastStep.mock.calls[0]![0]);
    nodes.advance(100);
    const third = restart(nodes, 'n1');
    nodes.advance(100);
    expect(run(nodes, third, 'CONFIG GET notify-keyspace-events')).toContain('AKE');
  });

  it('has the users whose change it has acknowledged, and admits no client before it has read them', () => {
    const nodes = alone();
    expect(run(nodes, nodes.nodes.get('n1')!, 'ACL SETUSER default >secret', 0, 20)).toBe('+OK\r\n');
    const again = restart(nodes, 'n1', { ...ALONE, password: 'other' });
    const early = client(again, 5);
    expect(early.execute('AUTH other')).toBe(false);
    nodes.advance(100);
    for (const line of ['AUTH other', 'AUTH secret']) early.execute(line);
    expect(early.output()).toMatch(/^-WRONGPASS .*\r\n\+OK\r\n$/);
    expect(nodes.logged.join()).toContain('commands have changed these users');
  });

  it('has the writes to a batched keyspace up to the last flush-interval', () => {
    const nodes = alone({ ...ALONE, disk: { flushIntervalMs: 400, maxPendingBytes: 1 << 20 } });
    const n1 = nodes.nodes.get('n1')!;
    expect(run(nodes, n1, 'SET old 1', 1, 0)).toBe('+OK\r\n');
    nodes.advance(400);
    expect(run(nodes, n1, 'SET new 1', 1, 0)).toBe('+OK\r\n');
    const again = restart(nodes, 'n1');
    nodes.advance(100);
    expect(run(nodes, again, 'MGET old new', 1)).toBe('*2\r\n$1\r\n1\r\n$-1\r\n');
  });

  it('has no old records of a keyspace that was in memory only in between', () => {
    const nodes = alone();
    run(nodes, nodes.nodes.get('n1')!, 'SET a 1');
    const inMemory = restart(nodes, 'n1', { ...ALONE, keyspaces: [{ ...SYNC, durability: 'none' }, BATCHED] });
    nodes.advance(2_000);
    expect(run(nodes, inMemory, 'GET a')).toBe('$-1\r\n');
    const again = restart(nodes, 'n1');
    nodes.advance(100);
    expect(run(nodes, again, 'GET a')).toBe('$-1\r\n');
  });
});

describe('The old records of a keyspace that is in memory only now', () => {
  const IN_MEMORY: Partial<NodeOptions> = { ...ALONE, keyspaces: [{ ...SYNC, durability: 'none' }, BATCHED] };
  const COMPLETE = '\x01\x03\x00';
  const isLeft = (key: string) => key.startsWith('\x03\x00');

  /**
   * A store with `count` old records in all slots. After each flush of the next process `left` gets the number of those
   * that remain, and `complete` whether the disk says that the keyspace is complete.
   */
  function forgetting(count: number): { nodes: Nodes; left: number[]; complete: boolean[] } {
    const nodes = alone();
    run(nodes, nodes.nodes.get('n1')!, 'SET a 1');
    nodes.kill('n1');
    const drive = nodes.drives.get('n1')!;
    const store = drive.store(STORE);
    const [key, entry] = [...store.entries].find(([key]) => isLeft(key))!;
    for (let i = 0; i < count; i++) {
      const slot = Buffer.alloc(2);
      slot.writeUInt16BE(i & 0x3fff);
      store.entries.set(`${key.slice(0, 2)}${slot.toString('latin1')}${i}`, entry);
    }
    const left: number[] = [];
    const complete: boolean[] = [];
    expect(store.entries.has(COMPLETE)).toBe(true);
    drive.watchers.add(moment => {
      if (moment !== 'flushed') return;
      left.push([...store.entries.keys()].filter(isLeft).length);
      complete.push(store.entries.has(COMPLETE));
    });
    return { nodes, left, complete };
  }

  it('are deleted before the node serves, in the batch that marks the keyspace as incomplete', () => {
    const { nodes, left, complete } = forgetting(1_000);
    const n1 = nodes.add('n1', IN_MEMORY);
    while (n1.member.isLoading) nodes.advance(100);
    expect([left[0], complete[0]]).toEqual([0, false]);
  });
});

/** A key whose replicas are these, in this order. */
function keyOf(nodes: Nodes, replicas: string): string {
  const keys = Array.from({ length: 1_000 }, (_, i) => `key${i}`);
  return keys.find(key => nodes.ownersOf(key).join() === replicas)!;
}

describe('A disk that accepts no writes', () => {
  it.each(['batched', 'sync'] as const)('keeps its node from serving as a fallback replica (%s)', durability => {
    const keyspaces = [{ ...SLOPPY, db: 0, replicas: 2, durability }];
    const nodes = three({ keyspaces, disk: { flushIntervalMs: 1_000, maxPendingBytes: 1 << 20 } });
    const [n1, n3] = [nodes.nodes.get('n1')!, nodes.nodes.get('n3')!];
    const key = keyOf(nodes, 'n1,n2');
    nodes.lost = ({ from, to }) => from === 'n2' || to === 'n2';
    for (const name of ['n1', 'n3']) nodes.nodes.get(name)!.linkDown('n2');
    nodes.drives.get('n3')!.isFull = true;
    n3.storage!.persistSuperseded();
    nodes.advance(3_000);
    expect(storeOf(n3).durability.refusal).toMatch(/^MISCONF/);
    expect(run(nodes, n1, `SET ${key} v`, 0, 8_000)).toMatch(/^-UNAVAILABLE/);
    expect(storeOf(n3).fallbackStore.accounts.keyCount).toBe(0);
  });

  it('does not let a slot count as merged while records are missing', () => {
    const keyspaces = [{ ...QUORUM, db: 0, durability: 'sync' as const }];
    const nodes = three({ keyspaces });
    const n1 = nodes.nodes.get('n1')!;
    for (let i = 0; i < 60; i++) run(nodes, n1, `SET {x}${i} ${'v'.repeat(100)}`, 0, 20);
    nodes.advance(1_000);
    nodes.kill('n3');
    nodes.drives.delete('n3');
    for (const name of ['n1', 'n2']) nodes.nodes.get(name)!.linkDown('n3');
    const n3 = nodes.add('n3', { keyspaces, disk: { flushIntervalMs: 1_000, maxPendingBytes: 4_000 } });
    meetThird(nodes);
    const slot = slotOf(Buffer.from('{x}1'));
    // Replies come from one peer at a time, the other half of them is lost.
    nodes.lost = ({ from, to }) => to === 'n3' && (from === 'n2') === nodes.nowMs % 1_000 < 500;
    for (let ms = 0; ms < 6_000; ms += 20) {
      nodes.advance(20);
      const keyspace = leaderlessOf(n3)?.keyspaces.get(0);
      if (keyspace?.rebuild.isPending(slot) === false) expect(keyspace.store.accounts.recordsIn(slot)).toBe(60);
    }
  });

  const DURABLE = { keyspaces: [{ ...QUORUM, db: 0, durability: 'sync' as const }] };

  it('makes its node refuse writes until space is free, but not reads', () => {
    const nodes = three(DURABLE);
    const [n1, n2] = [nodes.nodes.get('n1')!, nodes.nodes.get('n2')!];
    run(nodes, n1, 'SET a 1');
    nodes.drives.get('n1')!.isFull = true;
    run(nodes, n1, 'SET a 2', 0, 1_000);
    expect(run(nodes, n1, 'SET b 1')).toMatch(/^-MISCONF Errors writing to the data directory: .*No space left/);
    expect(run(nodes, n1, 'INFO persistence')).toContain('aof_last_write_status:err');
    expect(run(nodes, n2, 'SET c 3')).toBe('+OK\r\n');
    expect(run(nodes, n1, 'GET c', 0, 1_000)).toBe('$1\r\n3\r\n');
    expect(nodes.logged).toContain('n1: cannot write to the data directory: writes are rejected until it recovers');
    nodes.drives.get('n1')!.isFull = false;
    nodes.advance(2_000);
    expect(run(nodes, n1, 'SET b 1')).toBe('+OK\r\n');
    expect(nodes.logged).toContain('n1: the data directory accepts writes again');
  });

  it('because it hangs makes its node refuse writes to batched keyspaces, too, 6 s after the flush was due', () => {
    const nodes = alone();
    const n1 = nodes.nodes.get('n1')!;
    const drive = nodes.drives.get('n1')!;
    drive.rates = { ...drive.rates, 'slow-flush': 1 };
    drive.slowFlushMs = 1e9;
    const startedMs = nodes.nowMs;
    let reply = '+OK\r\n';
    while (reply === '+OK\r\n' && nodes.nowMs - startedMs < 60_000) reply = run(nodes, n1, 'SET a 1', 1);
    expect(reply).toBe('-MISCONF Errors writing to the data directory: the disk does not answer\r\n');
    expect(nodes.nowMs - startedMs).toBeLessThan(7_000);
    expect(run(nodes, n1, 'GET a', 1)).toBe('$1\r\n1\r\n');
  });

  it('makes its node refuse writes when more than disk-queue-limit bytes wait for it', () => {
    const nodes = alone({ ...ALONE, disk: { flushIntervalMs: 60_000, maxPendingBytes: 320 } });
    const n1 = nodes.nodes.get('n1')!;
    expect(run(nodes, n1, `SET a ${'x'.repeat(300)}`, 1)).toBe('+OK\r\n');
    expect(run(nodes, n1, 'SET b 1', 1)).toMatch(/^-UNAVAILABLE \d+ bytes wait for the disk/);
    expect(run(nodes, n1, 'GET b', 1)).toBe('$-1\r\n');
  });
});

it('An MSET fails with PARTIAL if one owner refuses its keys, and others have stored theirs', () => {
  const nodes = three({ keyspaces: [{ ...QUORUM, db: 0, replicas: 1, read: 1, write: 1 }] });
  const keys = Array.from({ length: 30 }, (_, i) => `key:${i}`);
  vi.spyOn(storeOf(nodes.node('n1')).store.memory, 'hasSpace', 'get').mockReturnValue(false);
  expect(run(nodes, nodes.node('n2'), `MSET ${keys.join(' v ')} v`)).toMatch(/^-PARTIAL .*: OOM /);
  expect(run(nodes, nodes.node('n2'), `EXISTS ${keys.join(' ')}`)).toMatch(/^:[12]\d\r/);
});
