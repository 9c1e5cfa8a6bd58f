// @module-tag slow
import { describe, expect, it } from 'vitest';
import { DEFAULT_REPLICATION_LIMITS } from '../../src/node/options/node-options.ts';
import { StoredPages } from '../../src/strong/member/persistence/stored-pages.ts';
import { EVENTUAL } from '../dynamo/test-network.ts';
import { Nodes } from '../node/test-nodes.ts';
import { plant } from '../support/plant.ts';
import { groupSeenBy, ON_DISK, StrongClient, threeStrong } from './strong-nodes.ts';

const NAMES = ['n1', 'n2', 'n3'];

/** Faults that keep a voter from serving, while its node is alive and the other voters are healthy. */
const FAULTS: Record<string, (nodes: Nodes, node: string, leader: string) => void> = {
  'has a full disk': (nodes, node) => {
    nodes.drives.get(node)!.isFull = true;
  },
  'has a disk that does not answer': (nodes, node) => {
    const drive = nodes.drives.get(node)!;
    drive.slowFlushMs = Number.POSITIVE_INFINITY;
    drive.rates = { ...drive.rates, 'slow-flush': 1 };
  },
  'hears no leader': (nodes, node, leader) => {
    nodes.lost = ({ from, to }) => from === leader && to === node;
  },
  'reaches no leader': (nodes, node, leader) => {
    nodes.lost = ({ from, to }) => from === node && to === leader;
  },
};

/** Increments a key sequentially through the node. Errors mean that an increment may have run. */
function count(nodes: Nodes, node: string, times: number): { replies: string[]; unknown: number; longestMs: number } {
  const result = { replies: [] as string[], unknown: 0, longestMs: 0 };
  for (let i = 0; i < times; i++) {
    const client = new StrongClient(nodes, node);
    const fromMs = nodes.nowMs;
    const reply = client.callUntilReply('INCR n');
    result.longestMs = Math.max(result.longestMs, nodes.nowMs - fromMs);
    if (reply.startsWith('-INDETERMINATE')) result.unknown++;
    else result.replies.push(reply);
  }
  return result;
}

describe('The clients of a node are served by other voters when its own', () => {
  for (const [fault, cause] of Object.entries(FAULTS)) {
    for (const role of ['leader', 'follower']) {
      if (role === 'leader' && fault.includes('leader')) continue;
      it(`${fault}, as a ${role}`, () => {
        const nodes = threeStrong(ON_DISK);
        const leader = groupSeenBy(nodes, 'n1').leader!;
        const node = role === 'leader' ? leader : NAMES.find(name => name !== leader)!;
        expect(count(nodes, node, 3).replies).toEqual([':1\r\n', ':2\r\n', ':3\r\n']);
        cause(nodes, node, leader);
        const { replies, unknown, longestMs } = count(nodes, node, 20);
        // Only what was in flight when the fault began.
        expect(unknown).toBeLessThanOrEqual(1);
        expect(longestMs).toBeLessThan(2_000);
        const sums = replies.map(reply => Number.parseInt(reply.slice(1), 10));
        expect(sums).toEqual(sums.map((_, i) => sums[0]! + i));
        expect(sums[0]! - 4).toBeLessThanOrEqual(unknown);
        expect(new StrongClient(nodes, node).call('GET n')).toContain(`\r\n${sums.at(-1)}\r\n`);
      });
    }
  }

  it.each([
    ['17 s with a write', 17_000, 'INCR n'],
    ['70 s without writes', 70_000, 'GET n'],
  ])('installs a snapshot, which resumes after %s', (_, interruptionMs, command) => {
    const nodes = threeStrong(ON_DISK);
    const leader = groupSeenBy(nodes, 'n1').leader!;
    const node = NAMES.find(name => name !== leader)!;
    const client = new StrongClient(nodes, leader);
    nodes.kill(node);
    const value = 'x'.repeat(1 << 20);
    for (let i = 0; i < 30; i++) expect(client.call(`SET k${i} ${value}`)).toBe('+OK\r\n');
    nodes.add(node, { keyspaces: [EVENTUAL, ON_DISK] });
    nodes.areSlow = true;
    nodes.linkAll();
    let received = 0;
    nodes.lost = ({ from, to, bytes }) => {
      if (to === node) received += bytes.length;
      return received > value.length * 10 && (from === node || to === node);
    };
    nodes.advance(3_000);
    expect(received).toBeGreaterThan(value.length * 10);
    client.send(command);
    nodes.advance(interruptionMs);
    nodes.lost = ({ bytes }) => bytes.length > 100_000;
    nodes.advance(10_000);
    const appliedHere = (): number => groupSeenBy(nodes, leader).members.find(member => member.node === node)!.applied;
    expect(appliedHere()).toBeLessThan(10);
    const reader = new StrongClient(nodes, node);
    reader.send('STRLEN k29');
    nodes.advance(2_000);
    expect(reader.replies()).toBe(`:${1 << 20}\r\n`);
    let rest = 0;
    nodes.lost = ({ to, bytes }) => {
      if (to === node) rest += bytes.length;
      return false;
    };
    nodes.advance(20_000);
    expect(appliedHere()).toBe(groupSeenBy(nodes, leader).commit);
    expect(rest).toBeLessThan(value.length * 25);
  });
});

it('An election leaves no write indeterminate that the dead leader never received', () => {
  const nodes = threeStrong();
  const leader = groupSeenBy(nodes, 'n1').leader!;
  const others = NAMES.filter(name => name !== leader).map(name => new StrongClient(nodes, name));
  nodes.kill(leader);
  for (const client of others) client.send('INCR n');
  nodes.advance(2_400);
  expect(others.map(client => client.replies()).sort()).toEqual([':1\r\n', ':2\r\n']);
});

it('A write whose client no longer waits is not sent to the leader when the leader is reachable again', () => {
  const nodes = threeStrong();
  const { leader, term } = groupSeenBy(nodes, 'n1');
  const node = NAMES.find(name => name !== leader)!;
  const client = new StrongClient(nodes, node);
  nodes.lost = ({ from, to }) => from === node || to === node;
  client.send('INCR n');
  nodes.advance(5_000);
  expect(client.replies()).toMatch(/^-INDETERMINATE /);
  nodes.lost = () => false;
  nodes.advance(5_000);
  expect(groupSeenBy(nodes, node)).toMatchObject({ leader, term });
  expect(client.call('GET n')).toBe('$-1\r\n');
});

describe('A blocked client gets its element when the voter of its node', () => {
  for (const [fault, cause] of Object.entries(FAULTS)) {
    it(fault, () => {
      const nodes = threeStrong(ON_DISK);
      const leader = groupSeenBy(nodes, 'n1').leader!;
      const [follower, other] = NAMES.filter(name => name !== leader) as [string, string];
      const node = fault.includes('leader') ? follower : leader;
      cause(nodes, node, leader);
      count(nodes, node, 3);
      const worker = new StrongClient(nodes, node);
      worker.send('BRPOP jobs 0');
      nodes.advance(3_000);
      expect(new StrongClient(nodes, other).call('LPUSH jobs job')).toBe(':1\r\n');
      nodes.advance(3_000);
      expect(worker.replies()).toBe('*2\r\n$4\r\njobs\r\n$3\r\njob\r\n');
    });
  }
});

it('The only voter serves reads while its disk is full, and keys keep expiring', () => {
  const nodes = new Nodes({ keyspaces: [EVENTUAL, ON_DISK] }).bootstrap(1, 5_000);
  const client = new StrongClient(nodes, 'n1');
  for (const command of ['SET kept value', 'SET brief value PX 2000']) expect(client.call(command)).toBe('+OK\r\n');
  nodes.drives.get('n1')!.isFull = true;
  expect(count(nodes, 'n1', 1).unknown).toBe(1);
  expect(client.call('MGET kept brief n')).toBe('*3\r\n$5\r\nvalue\r\n$-1\r\n$-1\r\n');
});

function fillDiskDuringCopy(nodes: Nodes, node: string): void {
  const client = new StrongClient(nodes, node);
  for (let i = 0; i < 3; i++) client.call(['RPUSH', 'list', ...Array<string>(4_000).fill('x'.repeat(2_000))]);
  const { putEarly } = StoredPages.prototype;
  plant(StoredPages.prototype, 'putEarly', {
    value(this: StoredPages, ...args: Parameters<typeof putEarly>) {
      nodes.drives.get(node)!.isFull = true;
      putEarly.apply(this, args);
    },
  });
  client.send('COPY list copy');
}

it('A follower forwards writes while the pages of a large one wait for its full disk', () => {
  const nodes = threeStrong(ON_DISK);
  const node = NAMES.find(name => name !== groupSeenBy(nodes, 'n1').leader)!;
  fillDiskDuringCopy(nodes, node);
  nodes.advance(200);
  expect(count(nodes, node, 1).replies).toEqual([':1\r\n']);
});

it('The only voter serves reads while the pages of a large write wait for a full disk', () => {
  const nodes = new Nodes({ keyspaces: [EVENTUAL, ON_DISK] }).bootstrap(1, 5_000);
  fillDiskDuringCopy(nodes, 'n1');
  nodes.advance(1_000);
  expect(new StrongClient(nodes, 'n1').call('LLEN copy')).toBe(':12000\r\n');
});

it('With a longer request-timeout, a write outlasts a longer stall of its voter', () => {
  const nodes = new Nodes();
  const replication = { ...DEFAULT_REPLICATION_LIMITS, requestTimeoutMs: 5_000 };
  for (const name of NAMES) nodes.add(name, { keyspaces: [EVENTUAL, ON_DISK], replication });
  nodes.linkAll();
  nodes.advance(5_000);
  const node = NAMES.find(name => name !== groupSeenBy(nodes, 'n1').leader)!;
  const client = new StrongClient(nodes, node);
  expect(client.call('INCR n')).toBe(':1\r\n');
  nodes.drives.get(node)!.isFull = true;
  client.send('INCR n');
  nodes.advance(4_000);
  nodes.drives.get(node)!.isFull = false;
  nodes.advance(2_000);
  expect(client.replies()).toBe(':2\r\n');
});

describe('Deleting keys makes room on all nodes, although a follower', () => {
  const cut = (nodes: Nodes, node: string, leader: string): void => {
    nodes.broken.add(`${node}>${leader}`).add(`${leader}>${node}`);
    nodes.nodes.get(node)!.linkDown(leader);
    nodes.nodes.get(leader)!.linkDown(node);
  };

  it.each(Object.entries({ ...FAULTS, 'has no link to the leader': cut }))('%s', (_, cause) => {
    const nodes = threeStrong({ ...ON_DISK, maxMemoryBytes: 1 << 20 });
    const leader = groupSeenBy(nodes, 'n1').leader!;
    const client = new StrongClient(nodes, leader);
    const value = 'x'.repeat(100_000);
    for (let i = 0; !client.call(`SET k${i} ${value}`).startsWith('-OOM'); i++);
    cause(nodes, NAMES.find(name => name !== leader)!, leader);
    client.call('FLUSHDB');
    nodes.advance(10_000);
    const writers = NAMES.map(name => new StrongClient(nodes, name));
    for (const writer of writers) writer.send(`SET k ${value}`);
    nodes.advance(3_000);
    // The follower may notice its fault only with this write.
    const errors = writers.map(writer => writer.replies().split(' ')[0]).filter(reply => reply !== '+OK\r\n');
    expect([[], ['-INDETERMINATE']]).toContainEqual(errors);
  });
});
