import { describe, expect, it } from 'vitest';
import type { EvictionPolicy } from '../../src/protocol/redis/eviction-policy.ts';
import { EVENTUAL, MIRROR, QUORUM } from '../dynamo/test-network.ts';
import { SLOW } from '../support/long.ts';
import { executeAlone } from './execute-alone.ts';
import { LinkedNodes } from './linked-nodes.ts';
import { client, Nodes } from './test-nodes.ts';

const KB = 1024;
const OOM = "-OOM command not allowed when used memory > 'maxmemory'.\r\n";

/** The replies of a node alone, whose keyspace may use 1 MB. */
function repliesTo(...lines: string[]): string[] {
  const keyspaces = [{ ...EVENTUAL, maxMemoryBytes: 1024 * KB }];
  const nodes = new Nodes({ keyspaces }).bootstrap(1, 200);
  const node = nodes.node('n1');
  const { execute, output } = client(node);
  return lines.map(line => {
    execute(line);
    nodes.advance(20);
    return output();
  });
}

const large = (kilobytes: number) => 'x'.repeat(kilobytes * KB);

describe('maxmemory', () => {
  it('refuses a value that does not fit, whether anything is stored or not', () => {
    const replies = repliesTo(`SET k ${large(5_000)}`, `SET k ${large(5_000)} EX 10`, 'GET k', `SET k ${large(900)}`);
    expect(replies).toEqual([OOM, OOM, '$-1\r\n', '+OK\r\n']);
  });

  it('refuses an MSET as a whole', () => {
    const value = large(400);
    const replies = repliesTo(`MSET a ${value} b ${value} c ${value}`, 'EXISTS a b c', `MSET a ${value} b ${value}`);
    expect(replies).toEqual([OOM, ':0\r\n', '+OK\r\n']);
  });

  it('does not stop an MSET halfway that was accepted, though records need a little more than their values', () => {
    const keys = Array.from({ length: 1000 }, (_, i) => `key:${i}`);
    const replies = repliesTo(`MSET ${keys.map(key => `${key} ${large(1)}`).join(' ')}`, `EXISTS ${keys.join(' ')}`);
    expect(replies).toEqual(['+OK\r\n', ':1000\r\n']);
  });
});

/** Three nodes, of which n3 has no limit. Each key has the given number of replicas. */
function twoLimited(replicas: number) {
  const nodes = new Nodes();
  for (const name of ['n1', 'n2', 'n3']) {
    const maxMemoryBytes = name === 'n3' ? 0 : 1024 * KB;
    nodes.add(name, { keyspaces: [{ ...EVENTUAL, replicas, maxMemoryBytes }] });
  }
  nodes.linkAll();
  nodes.advance(3000);
  let id = 0;
  const run = (name: string, ...lines: string[]) => {
    const { execute, output } = client(nodes.nodes.get(name)!, ++id);
    return lines.map(line => {
      execute(line);
      nodes.advance(40);
      return output();
    });
  };
  return { nodes, run };
}

describe('maxmemory of another node', () => {
  const numbered = (count: number) => Array.from({ length: count }, (_, i) => `key:${i}`);

  it('refuses a write that this replica has no memory for, and names it', () => {
    const { run } = twoLimited(3);
    const replies = run('n3', ...numbered(30).map(key => `SET ${key} ${large(100)}`));
    expect(replies.slice(0, 9)).toEqual(Array(9).fill('+OK\r\n'));
    expect(new Set(replies.slice(11))).toEqual(new Set([`${OOM.trimEnd()} The memory limit is reached on n1, n2\r\n`]));
    const freed = run('n3', 'DEL key:0 key:1 key:2', `SET again ${large(100)}`, `SET large ${large(500)} EX 100`);
    expect(freed).toEqual([':3\r\n', '+OK\r\n', expect.stringContaining('The memory limit is reached on n1, n2')]);
  });

  it('names the only replica of a key, which refuses the write itself', () => {
    const { run } = twoLimited(1);
    const replies = run('n3', ...numbered(20).map(key => `SET ${key} ${large(1100)}`));
    expect(new Set(replies)).toEqual(
      new Set(['+OK\r\n', ...['n1', 'n2'].map(name => `${OOM.trimEnd()} The memory limit is reached on ${name}\r\n`)]),
    );
  });

  it('does not keep records from it that were acknowledged before it was full', () => {
    const { nodes, run } = twoLimited(3);
    const { execute } = client(nodes.nodes.get('n3')!, 99);
    for (const key of numbered(3)) execute(`SET ${key} ${large(900)}`);
    nodes.advance(200);
    expect(run('n1', ...numbered(3).map(key => `STRLEN ${key}`))).toEqual(Array(3).fill(`:${900 * KB}\r\n`));
  });

  it.each([1, 2, 3])('refuses an MSET as a whole, whichever node receives it (N = %i)', replicas => {
    const { run } = twoLimited(replicas);
    const keys = numbered(30);
    const mset = (kilobytes: number) => `MSET ${keys.map(key => `${key} ${large(kilobytes)}`).join(' ')}`;
    for (const name of ['n1', 'n2', 'n3']) {
      expect(run(name, mset(200), `EXISTS ${keys.join(' ')}`)).toEqual([expect.stringMatching(/^-OOM/), ':0\r\n']);
    }
    expect(run('n3', mset(20), `EXISTS ${keys.join(' ')}`)).toEqual(['+OK\r\n', ':30\r\n']);
  });

  it('does not stop an MSET halfway that was accepted, whichever node coordinates a key', SLOW, () => {
    const { run } = twoLimited(1);
    for (const tag of ['a', 'b', 'c', 'd', 'e']) {
      const keys = numbered(1000).map(key => `{${tag}}${key}`);
      const mset = `MSET ${keys.map(key => `${key} ${large(1)}`).join(' ')}`;
      const [reply, count] = run('n3', mset, `EXISTS ${keys.join(' ')}`);
      expect(count).toBe(reply === '+OK\r\n' ? ':1000\r\n' : ':0\r\n');
    }
  });
});

describe.each([EVENTUAL, QUORUM, MIRROR])('maxmemory of a $name keyspace', policy => {
  const KEYS = 3_000;

  function start(evictionPolicy: EvictionPolicy, maxMemoryBytes = 8_192 * KB): LinkedNodes {
    const keyspaces = [{ ...policy, maxMemoryBytes, evictionPolicy }];
    return new LinkedNodes({ alone: true, keyspaces, defaultKeyspace: policy.db }, undefined, 1);
  }

  /** The replies to six commands of 3 MB, each of which takes several event-loop iterations. */
  function msetTogether(nodes: LinkedNodes): readonly string[] {
    const value = Buffer.alloc(KB);
    const clients = Array.from({ length: 6 }, () => nodes.client('n1'));
    for (const [c, { session }] of clients.entries()) {
      const pairs = Array.from({ length: KEYS }, (_, i) => [Buffer.from(`${c}:${i}`), value]);
      expect(executeAlone(session, [Buffer.from('MSET'), ...pairs.flat()])).toBe(true);
    }
    return clients.map(each => each.pipeline([]).split(' ')[0]!);
  }

  it('counts the rest of the MSETs in progress, and only until they end', () => {
    const nodes = start('noeviction');
    expect(msetTogether(nodes)).toEqual(['+OK', '+OK', '-OOM', '-OOM', '-OOM', '-OOM']);
    expect(nodes.client('n1').call(`MSET a ${large(500)} b ${large(500)}`)).toBe('+OK');
  });

  it('refuses no concurrent MSET in a cache', SLOW, () => {
    expect(msetTogether(start('allkeys-lru'))).toEqual(Array(6).fill('+OK'));
  });

  it('allows a DEL of several keys above the limit', () => {
    // The values fit, but not their records.
    const full = start('noeviction', 200 * KB + 1).client('n1', `MSET a ${large(100)} b ${large(100)}`);
    expect(full.call('SET d v')).toMatch(/^-OOM/);
    expect(full.call('DEL a b')).toBe(':2');
  });
});
