import { describe, expect, it } from 'vitest';
import { EVENTUAL } from '../dynamo/test-network.ts';
import { Nodes } from '../node/test-nodes.ts';
import { SLOW } from '../support/long.ts';
import { groupSeenBy, ON_DISK, STRONG, StrongClient, threeStrong, votersSeenBy } from './strong-nodes.ts';

describe('a strong keyspace on three nodes', () => {
  it('shows a write through every node', () => {
    const nodes = threeStrong();
    const clients = ['n1', 'n2', 'n3'].map(node => new StrongClient(nodes, node));
    for (const [i, writer] of clients.entries()) {
      expect(writer.call(`SET k v${i}`)).toBe('+OK\r\n');
      for (const reader of clients) expect(reader.call('GET k')).toBe(`$2\r\nv${i}\r\n`);
    }
  });

  it('counts with clients of all nodes', () => {
    const nodes = threeStrong();
    const clients = ['n1', 'n2', 'n3'].map(node => new StrongClient(nodes, node));
    for (let round = 0; round < 5; round++) for (const client of clients) client.send('INCR hits');
    nodes.advance(500);
    const replies = clients.flatMap(client => client.replies().match(/\d+/g)!).map(Number);
    expect(replies.sort((a, b) => a - b)).toEqual(Array.from({ length: 15 }, (_, i) => i + 1));
  });

  it('reports in COTERIE EXPLAIN what type of value each replica has, and how large it is', () => {
    const nodes = threeStrong();
    const client = new StrongClient(nodes, 'n1');
    const many = Array.from({ length: 2_000 }, (_, i) => `member:${i}`).join(' ');
    for (const line of ['SET text 12345', 'RPUSH few a b c', `SADD many ${many}`]) client.call(line);
    const explained = (key: string) =>
      client.call(`COTERIE EXPLAIN ${key}`).match(/(?<=\$4\r\ntype\r\n).*\r\n.*\r\n.*\r\n.*\r\n:.*/g);
    expect(explained('text')).toEqual(Array(3).fill('$6\r\nstring\r\n$6\r\nlength\r\n:5'));
    expect(explained('few')).toEqual(Array(3).fill('$4\r\nlist\r\n$8\r\nelements\r\n:3'));
    expect(explained('many')).toEqual(Array(3).fill('$3\r\nset\r\n$8\r\nelements\r\n:2000'));
  });

  it('runs a transaction atomically, and only if no watched key has changed', SLOW, () => {
    const nodes = threeStrong();
    const [a, b] = [new StrongClient(nodes, 'n1'), new StrongClient(nodes, 'n2')];
    expect(a.call('MSET from 10 to 0')).toBe('+OK\r\n');
    expect(a.call('WATCH from')).toBe('+OK\r\n');
    expect(a.call('MULTI')).toBe('+OK\r\n');
    expect(a.call('DECRBY from 3')).toBe('+QUEUED\r\n');
    expect(a.call('INCRBY to 3')).toBe('+QUEUED\r\n');
    expect(b.call('MGET from to')).toBe('*2\r\n$2\r\n10\r\n$1\r\n0\r\n');
    expect(a.call('EXEC')).toBe('*2\r\n:7\r\n:3\r\n');
    for (const line of ['WATCH from absent', 'MULTI', 'SET from 0', 'SET absent 1']) a.call(line);
    expect(b.call('SET absent x')).toBe('+OK\r\n');
    expect(a.call('EXEC')).toBe('*-1\r\n');
    expect(b.call('GET from')).toBe('$1\r\n7\r\n');
  });

  it('watches a key once, however often WATCH names it, at its first version', () => {
    const nodes = threeStrong();
    const [a, b] = [new StrongClient(nodes, 'n1'), new StrongClient(nodes, 'n2')];
    a.call('WATCH k');
    b.call('SET k 1');
    a.call('WATCH k k');
    for (const line of ['MULTI', 'SET k 2']) a.call(line);
    expect(a.call('EXEC')).toBe('*-1\r\n');
  });

  it('accepts a whole pipelined transaction, whose keys it watches', () => {
    const nodes = threeStrong();
    const client = new StrongClient(nodes, 'n3');
    for (const line of ['SET k 1', 'WATCH k', 'GET k', 'MULTI', 'INCR k', 'GET k', 'EXEC', 'GET k'])
      while (!client.send(line)) nodes.advance(20);
    nodes.advance(1_000);
    expect(client.replies()).toBe(
      '+OK\r\n+OK\r\n$1\r\n1\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:2\r\n$1\r\n2\r\n$1\r\n2\r\n',
    );
  });

  it('runs no transaction after a WATCH that has failed', () => {
    const nodes = threeStrong();
    const [client, other] = [new StrongClient(nodes, 'n1'), new StrongClient(nodes, 'n2')];
    client.call('SET stock 1');
    nodes.lost = ({ from, to }) => from === 'n1' || to === 'n1';
    nodes.advance(1_500);
    client.send('WATCH stock');
    nodes.advance(3_000);
    expect(client.replies()).toMatch(/^-UNAVAILABLE /);
    nodes.lost = () => false;
    nodes.advance(3_000);
    expect(other.call('DECR stock')).toBe(':0\r\n');
    for (const line of ['MULTI', 'DECR stock']) client.call(line);
    expect(client.call('EXEC')).toMatch(/^-EXECABORT /);
    for (const line of ['WATCH stock', 'MULTI', 'INCR stock']) client.call(line);
    expect(client.call('EXEC')).toBe('*1\r\n:1\r\n');
  });

  it('discards a transaction with a command that it refuses', () => {
    const nodes = threeStrong();
    const client = new StrongClient(nodes, 'n1');
    for (const line of ['MULTI', 'SET k 1', 'GET', 'EXEC', 'GET k']) client.send(line);
    nodes.advance(500);
    expect(client.replies()).toBe(
      "+OK\r\n+QUEUED\r\n-ERR wrong number of arguments for 'get' command\r\n-EXECABORT Transaction discarded because of previous errors.\r\n$-1\r\n",
    );
  });

  it('keeps serving after the loss of any node, and replaces it', SLOW, () => {
    const nodes = threeStrong();
    for (const lost of ['n1', 'n2', 'n3']) {
      const other = new StrongClient(nodes, lost === 'n1' ? 'n2' : 'n1');
      const before = other.call('INCR count');
      nodes.kill(lost);
      nodes.advance(2_000);
      expect(other.call('INCR count')).toBe(`:${Number(before.slice(1)) + 1}\r\n`);
      nodes.add(lost, { keyspaces: [EVENTUAL, STRONG] });
      nodes.linkAll();
      nodes.advance(10_000);
    }
    expect(new StrongClient(nodes, 'n3').call('GET count')).toBe('$1\r\n6\r\n');
  });

  it('serves clients of a node that is no voter, and moves the vote of a member that leaves', SLOW, () => {
    const names = ['n1', 'n2', 'n3', 'n4'];
    const nodes = new Nodes({ keyspaces: [EVENTUAL, STRONG] }).bootstrap(4, 8_000);
    const voters = votersSeenBy(nodes, 'n1');
    expect(voters).toHaveLength(3);
    const outsider = names.find(name => !voters.includes(name))!;
    const client = new StrongClient(nodes, outsider);
    expect(client.call('INCR hits')).toBe(':1\r\n');
    const leaving = voters[0]!;
    nodes.nodes.get(leaving)!.member.ringChanges!.leave(leaving, () => {});
    nodes.advance(60_000);
    expect(nodes.nodes.get(leaving)!.member.hasLeft).toBe(true);
    nodes.kill(leaving);
    expect(client.call('INCR hits')).toBe(':2\r\n');
    expect(votersSeenBy(nodes, outsider).toSorted()).toEqual(names.filter(name => name !== leaving));
  });

  it('refuses what needs memory above maxmemory, through every node, and accepts the rest', () => {
    const nodes = threeStrong({ ...STRONG, maxMemoryBytes: 100_000 });
    const client = new StrongClient(nodes, 'n1');
    const value = 'x'.repeat(5_000);
    for (let i = 0; i < 30; i++) client.call(`SET k${i} ${value}`);
    for (const node of ['n1', 'n2', 'n3']) {
      const other = new StrongClient(nodes, node);
      expect(other.call(`SET more ${value}`)).toMatch(/^-OOM /);
      expect(other.call('GET k1')).toMatch(/^\$5000/);
    }
    expect(client.call('DEL k1 k2 k3')).toBe(':3\r\n');
    expect(client.call('DBSIZE')).toMatch(/^:1\d\r/);
    expect(client.call(`SET more ${value}`)).toBe('+OK\r\n');
  });

  it('restarts from one node with GROUPS BOOTSTRAP after a majority was lost', SLOW, () => {
    const nodes = threeStrong();
    const client = new StrongClient(nodes, 'n1');
    expect(client.call('SET k v')).toBe('+OK\r\n');
    expect(client.call('COTERIE GROUPS BOOTSTRAP 3')).toMatch(/^-ERR the keyspace has a leader, n\d/);
    for (const lost of ['n2', 'n3']) nodes.kill(lost);
    for (const lost of ['n2', 'n3']) nodes.add(lost, { keyspaces: [EVENTUAL, STRONG] });
    nodes.linkAll();
    nodes.advance(10_000);
    client.send('GET k');
    nodes.advance(3_000);
    expect(client.replies()).toBe(
      '-UNAVAILABLE no leader: 1 of 3 voters reachable; 2 are lost for good, and COTERIE GROUPS BOOTSTRAP 3 restarts the group from the best replica that is left\r\n',
    );
    expect(client.call('COTERIE GROUPS BOOTSTRAP 3')).toBe('+OK\r\n');
    nodes.advance(5_000);
    for (const node of ['n1', 'n2', 'n3']) expect(new StrongClient(nodes, node).call('GET k')).toBe('$1\r\nv\r\n');
    nodes.kill('n1');
    nodes.advance(3_000);
    expect(new StrongClient(nodes, 'n2').call('GET k')).toBe('$1\r\nv\r\n');
  });

  it('is not bootstrapped again while the other voters may return, unless the client forces it', SLOW, () => {
    const nodes = threeStrong();
    const { leader } = groupSeenBy(nodes, 'n1');
    const [away, other] = ['n1', 'n2', 'n3'].filter(name => name !== leader) as [string, string];
    const client = new StrongClient(nodes, leader!);
    client.call('SET k before');
    nodes.lost = ({ from, to }) => from === away || to === away;
    nodes.advance(5_000);
    client.call('SET k after');
    const operator = new StrongClient(nodes, away);
    expect(operator.call('COTERIE GROUPS BOOTSTRAP 3')).toBe(
      `-ERR ${[leader, other].sort().join(' and ')} may come back, with later writes: to give those up, add the word FORCE\r\n`,
    );
    nodes.lost = () => false;
    nodes.advance(3_000);
    expect(operator.call('GET k')).toBe('$5\r\nafter\r\n');
    nodes.lost = ({ from, to }) => from === away || to === away;
    nodes.advance(20_000);
    expect(operator.call('COTERIE GROUPS BOOTSTRAP 3 FORCE')).toBe('+OK\r\n');
    expect(operator.call('GET k')).toBe('$5\r\nafter\r\n');
  });

  it('bootstraps again with everything in the log, including what was acknowledged at the last moment', () => {
    const nodes = threeStrong();
    const { leader } = groupSeenBy(nodes, 'n1');
    const [left, other] = ['n1', 'n2', 'n3'].filter(name => name !== leader) as [string, string];
    const client = new StrongClient(nodes, leader!);
    client.call('SET k before');
    client.send('SET k after');
    nodes.advance(20);
    expect(client.replies()).toBe('+OK\r\n');
    for (const lost of [leader!, other]) nodes.kill(lost);
    for (const lost of [leader!, other]) nodes.add(lost, { keyspaces: [EVENTUAL, STRONG] });
    nodes.linkAll();
    nodes.advance(10_000);
    const operator = new StrongClient(nodes, left);
    expect(operator.call('COTERIE GROUPS BOOTSTRAP 3')).toBe('+OK\r\n');
    expect(operator.call('GET k')).toBe('$5\r\nafter\r\n');
  });

  it('bootstraps again with entries that wait for a slow disk, too', () => {
    const nodes = threeStrong(ON_DISK);
    const { leader } = groupSeenBy(nodes, 'n1');
    const [left, other] = ['n1', 'n2', 'n3'].filter(name => name !== leader) as [string, string];
    const client = new StrongClient(nodes, leader!);
    const drive = nodes.drives.get(left)!;
    // So it learns with the second entry that the first one is committed.
    nodes.lost = ({ to, bytes }) => to === left && bytes.includes('heartbeat');
    for (const flushMs of [1, 4_000]) {
      drive.flushMs = () => flushMs;
      client.send('INCR n');
      nodes.advance(40);
    }
    expect(client.replies()).toBe(':1\r\n:2\r\n');
    for (const lost of [leader!, other]) nodes.kill(lost);
    for (const lost of [leader!, other]) nodes.nodes.get(left)!.linkDown(lost);
    nodes.advance(3_000);
    const operator = new StrongClient(nodes, left);
    expect(operator.call('COTERIE GROUPS BOOTSTRAP 3 FORCE')).toBe('+OK\r\n');
    drive.flushMs = () => 1;
    nodes.advance(2_000);
    expect(operator.call('GET n')).toBe('$1\r\n2\r\n');
  });

  it('keeps counting without a forgotten member, and with its replacement', SLOW, () => {
    const nodes = threeStrong();
    const client = new StrongClient(nodes, 'n1');
    let count = 0;
    const countOn = (ms: number): void => {
      for (let passed = 0; passed < ms; passed += 200) expect(client.call('INCR count')).toBe(`:${++count}\r\n`);
    };
    nodes.kill('n3');
    nodes.advance(12_000);
    nodes.nodes.get('n1')!.member.ringChanges!.forget('n3', () => {});
    countOn(10_000);
    expect(votersSeenBy(nodes, 'n1').toSorted()).toEqual(['n1', 'n2']);
    nodes.add('n4', { keyspaces: [EVENTUAL, STRONG], expectNodes: 9 });
    for (const other of ['n1', 'n2']) nodes.link(other, 'n4');
    countOn(30_000);
    expect(votersSeenBy(nodes, 'n4').toSorted()).toEqual(['n1', 'n2', 'n4']);
    expect(new StrongClient(nodes, 'n4').call('GET count')).toContain(`\r\n${count}\r\n`);
  });
});
