import { describe, expect, it } from 'vitest';
import type { KeyspacePolicy } from '../../../src/engine-host/policy.ts';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import type { Message } from '../../../src/raft/messages.ts';
import { decodeStrong } from '../../../src/strong/member/messages.ts';
import { PendingWrites } from '../../../src/strong/shard/pending-writes.ts';
import { EVENTUAL } from '../../dynamo/test-network.ts';
import { ALONE } from '../../node/nodes-with-disks.ts';
import { type Envelope, Nodes } from '../../node/test-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { groupSeenBy, ON_DISK, STRONG, StrongClient, threeStrong, votersSeenBy } from '../strong-nodes.ts';

const LOCAL: KeyspacePolicy = { ...STRONG, reads: 'local' };
const V = '$1\r\nv\r\n';

function raftIn({ bytes }: Envelope): Message | undefined {
  const message = bytes[0] === MessageType.strong ? decodeStrong(bytes) : undefined;
  return message?.type === 'raft' ? message.message : undefined;
}

interface Voter {
  readonly name: string;
  readonly client: StrongClient;
}

/** Three voters that have the key `k`, and have each read it. */
function cluster(policy: KeyspacePolicy): { nodes: Nodes; leader: Voter; follower: Voter; other: Voter } {
  // So that no node is the master of a slot, and READONLY applies to all.
  const nodes = threeStrong(policy, { clusterEnabled: false });
  const leads = (name: string): number => Number(name === groupSeenBy(nodes, 'n1').leader);
  const names = ['n1', 'n2', 'n3'].sort((a, b) => leads(b) - leads(a));
  const voters = names.map(name => ({ name, client: new StrongClient(nodes, name) }));
  expect(voters[0]!.client.call('SET k v')).toBe('+OK\r\n');
  for (const { client } of voters) expect(client.call('GET k')).toBe(V);
  return { nodes, leader: voters[0]!, follower: voters[1]!, other: voters[2]! };
}

/** The reply, if it needs no message. */
function atOnce({ client }: Voter, command: string | readonly string[]): string {
  client.send(command);
  return client.replies();
}

/** The virtual time until the write is acknowledged. */
function timeToWrite(nodes: Nodes, { client }: Voter): number {
  const fromMs = nodes.nowMs;
  client.send('INCR n');
  nodes.settle();
  let reply = client.replies();
  for (; reply === ''; reply = client.replies()) nodes.advance(20);
  expect(reply).toMatch(/^:/);
  return nodes.nowMs - fromMs;
}

/** From now on the follower gets entries, but does not learn that they are committed. */
function hideCommits(nodes: Nodes, { name }: Voter): void {
  nodes.lost = envelope => {
    const message = envelope.to === name ? raftIn(envelope) : undefined;
    return message !== undefined && (message.type !== 'append' || message.entries.length === 0);
  };
}

describe('By default', () => {
  it("a follower's read takes one request to the leader and its response", () => {
    const { nodes, follower } = cluster(STRONG);
    const sent: (string | undefined)[] = [];
    nodes.lost = envelope => sent.push(raftIn(envelope)?.type) === 0;
    expect(atOnce(follower, 'GET k')).toBe('');
    nodes.settle();
    expect([follower.client.replies(), sent]).toEqual([V, ['read', 'read-reply']]);
  });

  it('no voter reads without a message', SLOW, () => {
    const { nodes, leader, follower } = cluster(STRONG);
    nodes.advance(1_000);
    expect([atOnce(leader, 'GET k'), atOnce(follower, 'GET k')]).toEqual(['', '']);
  });
});

describe('With reads: local', () => {
  it('every voter reads without a message, and sees a write as soon as it is acknowledged', () => {
    const { nodes, leader, follower, other } = cluster(LOCAL);
    expect([leader, follower, other].map(voter => atOnce(voter, 'GET k'))).toEqual([V, V, V]);
    expect(timeToWrite(nodes, other)).toBe(0);
    expect([leader, follower].map(voter => atOnce(voter, 'GET n'))).toEqual(['$1\r\n1\r\n', '$1\r\n1\r\n']);
    expect(groupSeenBy(nodes, follower.name).localReads!).toBe(2);
  });

  it.each([
    { write: 'SET x 1', read: 'GET k', isLocal: true },
    { write: 'SET k w', read: 'GET k', isLocal: false },
    { write: 'MSET x 1 k w', read: 'MGET y k', isLocal: false },
    { write: 'RENAME k x', read: 'EXISTS x', isLocal: false },
    { write: 'FLUSHDB', read: 'GET k', isLocal: false },
    { write: ['EVAL', "return redis.call('DEL', 'k')", '0'], read: 'GET k', isLocal: false },
    { write: 'SET x 1', read: 'DBSIZE', isLocal: false },
    { write: 'SET x 1', read: 'SORT_RO list GET *', isLocal: false },
    { write: 'SET x 1', read: 'XLEN feed', isLocal: false },
  ])('after $write, which a follower has not applied, $read is local: $isLocal', ({ write, read, isLocal }) => {
    const { nodes, leader, follower } = cluster(LOCAL);
    leader.client.call('COTERIE SETFEED feed MAXLEN 9');
    hideCommits(nodes, follower);
    leader.client.send(write);
    nodes.settle();
    expect(leader.client.replies()).toMatch(/^[+:]/);
    expect(atOnce(follower, read) !== '').toBe(isLocal);
  });

  describe('a key that the leader has reported as expired', SLOW, () => {
    /** @returns what a follower with a slower clock replies at once. */
    function readExpired(): string {
      const { nodes, leader, follower } = cluster(LOCAL);
      leader.client.call('PEXPIRE k 300');
      nodes.wallOffsetsMs.set(follower.name, -40);
      nodes.nowMs += 110;
      hideCommits(nodes, follower);
      leader.client.send('GET k');
      nodes.settle();
      expect(leader.client.replies()).toBe('$-1\r\n');
      return atOnce(follower, 'GET k');
    }

    it('is not seen at a follower', () => {
      expect(readExpired()).toBe('');
    });

    it('would be, if the follower ignored the time of the entries that it has not applied', () => {
      const { timeFor } = PendingWrites.prototype;
      plant(PendingWrites.prototype, 'timeFor', {
        value(this: PendingWrites, ...args: Parameters<typeof timeFor>): number | undefined {
          return timeFor.apply(this, args) && 0;
        },
      });
      expect(readExpired()).toBe(V);
    });
  });

  it('a dead follower delays writes once, for under a second', SLOW, () => {
    const { nodes, leader, follower } = cluster({ ...ON_DISK, reads: 'local' });
    nodes.kill(follower.name);
    const [first, ...rest] = Array.from({ length: 20 }, () => timeToWrite(nodes, leader));
    expect(first).toBeGreaterThan(400);
    expect(first).toBeLessThan(1_000);
    expect(Math.max(...rest)).toBeLessThan(100);
  });

  it(
    'so does one that answers heartbeats but gets no entries, and it reads locally again once it keeps up',
    SLOW,
    () => {
      const { nodes, leader, follower } = cluster(LOCAL);
      nodes.lost = envelope => envelope.to === follower.name && raftIn(envelope)?.type === 'append';
      expect(timeToWrite(nodes, leader)).toBeLessThan(1_000);
      for (let i = 0; i < 20; i++) {
        nodes.advance(100);
        expect(timeToWrite(nodes, leader)).toBe(0);
      }
      nodes.lost = () => false;
      nodes.advance(3_000);
      expect(atOnce(follower, 'GET n')).toBe('$2\r\n21\r\n');
    },
  );

  it('a follower that has only just given up its lease gets the next one at once', SLOW, () => {
    const { nodes, follower } = cluster(LOCAL);
    nodes.advance(10_800);
    expect(atOnce(follower, 'GET k')).toBe('');
    nodes.advance(200);
    expect([follower.client.replies(), atOnce(follower, 'GET k')]).toEqual([V, V]);
  });

  it('writes do not wait for a follower that serves no reads', SLOW, () => {
    const { nodes, leader, follower } = cluster(LOCAL);
    nodes.advance(11_000);
    nodes.kill(follower.name);
    expect(timeToWrite(nodes, leader)).toBe(0);
  });

  it('a leader that stops accepts writes until the leases have ended, and then transfers its leadership', SLOW, () => {
    const { nodes, leader, follower, other } = cluster(LOCAL);
    const fromMs = nodes.nowMs;
    while (nodes.nodes.get(leader.name)!.prepareShutdown()) {
      expect(timeToWrite(nodes, follower)).toBeLessThan(100);
      nodes.advance(20);
    }
    expect(nodes.nowMs - fromMs).toBeLessThan(1_000);
    expect(groupSeenBy(nodes, follower.name).leader).not.toBe(leader.name);
    nodes.advance(500);
    expect([follower, other].map(voter => atOnce(voter, 'GET k'))).toEqual([V, V]);
  });

  it.each(['leader', 'follower'] as const)('writes do not wait for a %s that has stopped gracefully', SLOW, role => {
    const { nodes, other, [role]: stopping } = cluster(LOCAL);
    const fromMs = nodes.nowMs;
    while (nodes.nodes.get(stopping.name)!.prepareShutdown()) {
      stopping.client.send('GET k');
      nodes.advance(20);
    }
    expect(nodes.nowMs - fromMs).toBeLessThan(1_000);
    // The process still responds to heartbeats while it announces its exit.
    nodes.advance(200);
    nodes.kill(stopping.name);
    expect(timeToWrite(nodes, other)).toBeLessThan(100);
  });

  it('a leader that pauses often still replaces a voter', SLOW, () => {
    const names = ['n1', 'n2', 'n3', 'n4'];
    const nodes = new Nodes({ keyspaces: [EVENTUAL, LOCAL] }).bootstrap(4, 5_000);
    const leader = groupSeenBy(nodes, 'n1').leader!;
    const leaving = votersSeenBy(nodes, leader).find(name => name !== leader)!;
    nodes.nodes.get(leaving)!.member.ringChanges!.leave(leaving, () => {});
    for (let i = 0; i < 30; i++) {
      nodes.nowMs += 260;
      nodes.advance(400);
    }
    expect([...votersSeenBy(nodes, leader)].sort()).toEqual(names.filter(name => name !== leaving));
  });

  it('a read that needs a log entry does not count as local', SLOW, () => {
    const { nodes, leader } = cluster(LOCAL);
    leader.client.call(['RPUSH', 'list', ...Array.from({ length: 12_000 }, () => 'e')]);
    const { commit, localReads } = groupSeenBy(nodes, leader.name);
    leader.client.call('LRANGE list 0 -1');
    expect(groupSeenBy(nodes, leader.name)).toMatchObject({ commit: commit + 1, localReads });
  });

  it('a follower that is cut off stops reading before another write is acknowledged', () => {
    const { nodes, leader, follower } = cluster(LOCAL);
    nodes.lost = ({ from, to }) => from === follower.name || to === follower.name;
    expect(atOnce(follower, 'GET k')).toBe(V);
    timeToWrite(nodes, leader);
    expect(atOnce(follower, 'GET n')).toBe('');
  });
});

describe('After READONLY', () => {
  it('a voter that is cut off reads its own keys, until READWRITE', SLOW, () => {
    const { nodes, leader, follower } = cluster(STRONG);
    expect(follower.client.call('READONLY')).toBe('+OK\r\n');
    expect(follower.client.call('CLIENT INFO')).toContain(' flags=r ');
    leader.client.call('SET short v PX 1000');
    nodes.lost = ({ from, to }) => from === follower.name || to === follower.name;
    leader.client.call('SET k w');
    nodes.advance(2_000);
    expect(atOnce(follower, 'MGET k short')).toBe(`*2\r\n${V}$-1\r\n`);
    expect(follower.client.call('READWRITE')).toBe('+OK\r\n');
    expect(follower.client.call('GET k')).not.toBe(V);
  });

  it('a voter whose disk is full forwards reads', () => {
    const { nodes, leader, follower } = cluster(ON_DISK);
    follower.client.call('READONLY');
    nodes.drives.get(follower.name)!.isFull = true;
    leader.client.call('SET x 1');
    expect(follower.client.call('SET k w')).toBe('+OK\r\n');
    expect(follower.client.call('GET k')).toBe('$1\r\nw\r\n');
  });

  it('a read that needs a leader delays no other', SLOW, () => {
    const { nodes, leader, follower } = cluster(STRONG);
    leader.client.call(['RPUSH', 'long', ...Array<string>(12_000).fill('e')]);
    const second = { ...follower, client: new StrongClient(nodes, follower.name) };
    for (const { client } of [follower, second]) client.call('READONLY');
    nodes.lost = ({ from, to }) => from === follower.name || to === follower.name;
    expect(follower.client.call('LRANGE long 0 -1')).toBe('');
    expect(atOnce(second, 'GET k')).toBe(V);
  });

  it("a read still follows the connection's own write", () => {
    const { follower } = cluster(STRONG);
    follower.client.call('READONLY');
    follower.client.send('SET k w');
    expect(follower.client.call('GET k')).toBe('+OK\r\n$1\r\nw\r\n');
  });

  it('the reads after WATCH are not stale', () => {
    const { nodes, leader, follower } = cluster(STRONG);
    for (const command of ['READONLY', 'WATCH k']) follower.client.call(command);
    hideCommits(nodes, follower);
    leader.client.call('SET k w');
    expect(atOnce(follower, 'GET k')).toBe('');
    nodes.lost = () => false;
    expect(follower.client.call('UNWATCH')).toBe('$1\r\nw\r\n+OK\r\n');
  });

  it('the only voter reads its last acknowledged write after a crash', () => {
    const nodes = new Nodes();
    const start = (): unknown => nodes.add('n1', { ...ALONE, keyspaces: [EVENTUAL, ON_DISK] });
    start();
    nodes.advance(2_000);
    const writer = { name: 'n1', client: new StrongClient(nodes, 'n1') };
    for (let i = 0; i < 2; i++) timeToWrite(nodes, writer);
    nodes.kill('n1');
    start();
    while (nodes.nodes.get('n1')!.cluster === undefined) nodes.advance(20);
    const reader = new StrongClient(nodes, 'n1');
    reader.send('READONLY');
    expect(reader.call('GET n')).toBe('+OK\r\n$1\r\n2\r\n');
  });

  describe('a pipeline', SLOW, () => {
    const LENGTH = 90;

    /** How many reads of the pipeline have run. The client reads no reply. */
    function readsOf(nodes: Nodes, { name, client }: Voter, command: string | readonly string[]): () => number {
      const before = groupSeenBy(nodes, name).localReads!;
      nodes.defersSoon = true;
      for (let i = 0; i < LENGTH; i++) client.send(command);
      return () => groupSeenBy(nodes, name).localReads! - before;
    }

    it('of large values pauses until its client reads', SLOW, () => {
      const { nodes, leader } = cluster(STRONG);
      for (const command of ['SETRANGE large 5000000 x', 'READONLY']) leader.client.call(command);
      const reads = readsOf(nodes, leader, 'GET large');
      nodes.advance(200);
      const first = reads();
      expect(first).toBeLessThan(LENGTH / 3);
      leader.client.session.output.takeSegments();
      nodes.advance(200);
      expect(reads()).toBeGreaterThan(first);
    });

    it('of reads that need a leader waits for one timeout without it', SLOW, () => {
      const { nodes, leader, follower } = cluster(STRONG);
      leader.client.call(['RPUSH', 'long', ...Array<string>(12_000).fill('e')]);
      follower.client.call('READONLY');
      nodes.lost = envelope => envelope.to === follower.name && envelope.bytes[0] === MessageType.strong;
      for (let i = 0; i < 5; i++) follower.client.send('LRANGE long 0 -1');
      let replies = '';
      for (; replies === ''; replies = follower.client.replies()) nodes.advance(20);
      expect(replies + follower.client.call('GET k')).toMatch(/^(-UNAVAILABLE .*\r\n){5}\$1/);
    });

    it("does not take a script's error for a timeout", () => {
      const { follower } = cluster(STRONG);
      follower.client.call('READONLY');
      follower.client.send(['EVAL_RO', "return redis.error_reply('UNAVAILABLE sold out')", '0']);
      expect(follower.client.call(['EVAL_RO', 'return 1', '0'])).toBe('-UNAVAILABLE sold out\r\n:1\r\n');
    });

    it('pauses after a read that needs a leader', () => {
      const { nodes, leader, follower } = cluster(STRONG);
      leader.client.call(['RPUSH', 'long', ...Array<string>(12_000).fill('e')]);
      follower.client.call('READONLY');
      nodes.lost = ({ to }) => to === follower.name;
      nodes.defersSoon = true;
      follower.client.send('LRANGE long 0 -1');
      const reads = readsOf(nodes, follower, 'GET k');
      nodes.advance(100);
      expect(reads()).toBe(0);
      nodes.lost = () => false;
      nodes.advance(400);
      expect(reads()).toBe(LENGTH);
    });

    it.for([
      ['EVAL_RO', 'for i = 1, 200000 do end', '0'],
      ['SINTERCARD', '2', 'a', 'b'],
    ])('of %s runs one short batch in each event-loop iteration', SLOW, read => {
      const { nodes, leader } = cluster(STRONG);
      const members = Array.from({ length: 3_000 }, (_, i) => `m${i}`);
      for (const command of [['SADD', 'a', ...members], 'COPY a b', read, 'READONLY']) leader.client.call(command);
      nodes.areSlow = true;
      const reads = readsOf(nodes, leader, read);
      nodes.settle();
      const batch = reads();
      expect(batch).toBeLessThan(LENGTH / 4);
      nodes.advance(3 * 20);
      expect(reads()).toBe(4 * batch);
      nodes.advance(2_000);
      expect(reads()).toBe(LENGTH);
    });
  });
});

it('Thousands of writes that wait for a read and are then rejected get their errors', SLOW, () => {
  const nodes = new Nodes();
  const keyspaces = [EVENTUAL, { ...STRONG, maxMemoryBytes: 1 }];
  nodes.add('n1', { ...ALONE, maxPendingReplies: 20_000, keyspaces });
  nodes.advance(2_000);
  nodes.defersSoon = true;
  const client = new StrongClient(nodes, 'n1');
  client.send('GET k');
  for (let i = 0; i < 10_000; i++) client.send('SET k v');
  nodes.advance(200);
  expect(client.replies().match(/-OOM/g)).toHaveLength(10_000);
});
