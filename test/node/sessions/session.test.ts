import { describe, expect, it, vi } from 'vitest';
import type { CommandFailures } from '../../../src/commands/dispatch/command-failures.ts';
import { READ_NOTHING, WRITTEN } from '../../../src/storage/operations/outcome.ts';
import { Nodes } from '../test-nodes.ts';
import { TestSession, value } from '../test-session.ts';

describe('The order of commands on a connection', () => {
  it('is also the order of the replies, whatever the order in which the operations are decided', () => {
    const client = new TestSession();
    for (const line of ['GET a', 'PING', 'GET b', 'PING']) expect(client.execute(line)).toBe(true);
    client.begun[1]!.complete(value('second'));
    expect(client.output()).toBe('');
    client.begun[0]!.complete(value('first'));
    expect(client.output()).toBe('$5\r\nfirst\r\n+PONG\r\n$6\r\nsecond\r\n+PONG\r\n');
  });

  it.each(['GET {x}k', 'SET {x}k w', 'MGET a b {x}c', 'DEL a {x}c', 'STRLEN {x}other'])(
    'makes %s wait for an undecided write to the same slot',
    line => {
      const client = new TestSession();
      client.execute('SET {x}k v');
      expect(client.execute(line)).toBe(false);
      expect(client.begun).toHaveLength(1);
      client.begun[0]!.complete(WRITTEN);
      expect(client.progress).toBe(1);
      expect(client.execute(line)).toBe(true);
    },
  );

  it('makes a write wait for an undecided read of its slot, which must not see it', () => {
    const client = new TestSession();
    client.execute('GET {x}k');
    expect(client.execute('SET {x}k v')).toBe(false);
    expect(client.execute('DEL a b {x}c')).toBe(false);
    client.begun[0]!.complete(READ_NOTHING);
    expect(client.execute('SET {x}k v')).toBe(true);
  });

  it('makes a read wait for an undecided read of its slot, so that it cannot return an older version', () => {
    const client = new TestSession();
    expect([client.execute('GET k'), client.execute('GET k')]).toEqual([true, false]);
    client.begun[0]!.complete({ status: 'read', found: undefined });
    expect(client.execute('GET k')).toBe(true);
  });

  it('makes commands wait when more than 1 MiB of replies waits behind a pending one', () => {
    const client = new TestSession();
    client.execute('GET slow');
    let run = 0;
    while (run < 1000 && client.execute(`ECHO ${'x'.repeat(16_000)}`)) run++;
    expect(run).toBeGreaterThan(10);
    expect(run).toBeLessThan(100);
    client.begun[0]!.complete({ status: 'read', found: undefined });
    expect(client.execute('PING')).toBe(true);
  });

  it('runs a command with very many keys in parts, and replies when all are decided', () => {
    const client = new TestSession();
    const keys = Array.from({ length: 3000 }, (_, i) => `key:${i}`);
    client.execute(`MGET ${keys.join(' ')}`);
    expect(client.begun.length).toBe(1024);
    expect(client.execute('GET key:2999')).toBe(false);
    for (let i = 0; i < client.begun.length; i++) client.begun[i]!.complete({ status: 'read', found: undefined });
    expect(client.begun.length).toBe(3000);
    expect(client.output()).toBe(`*3000\r\n${'$-1\r\n'.repeat(3000)}`);
  });

  it('lets commands on other slots and without keys run at once', () => {
    const client = new TestSession();
    for (const line of ['SET k v', 'SET l v', 'GET m', 'PING', 'SELECT 1', 'GET n', 'MGET o p']) {
      expect([line, client.execute(line)]).toEqual([line, true]);
    }
    expect(client.progress).toBe(0);
  });

  it('makes a read wait until all earlier writes to its slot are decided', () => {
    const client = new TestSession();
    client.execute('MSET {x}a 1 {x}b 2');
    expect(client.begun).toHaveLength(2);
    client.begun[0]!.complete(WRITTEN);
    expect(client.execute('GET {x}a')).toBe(false);
    client.begun[1]!.complete(WRITTEN);
    expect(client.execute('GET {x}a')).toBe(true);
    expect(client.output()).toBe('+OK\r\n');
  });

  it('makes a command wait while too many replies are pending, even if it will be rejected', () => {
    const client = new TestSession({ maxPendingReplies: 2 });
    expect(['GET a', 'GET b', 'PING', 'nonsense'].map(line => client.execute(line))).toEqual([
      true,
      true,
      false,
      false,
    ]);
    client.begun[1]!.complete(value('b'));
    expect(client.execute('PING')).toBe(false);
    client.begun[0]!.complete(value('a'));
    expect(client.execute('PING')).toBe(true);
    expect(client.output()).toBe('$1\r\na\r\n$1\r\nb\r\n+PONG\r\n');
    expect(client.session.isWaiting).toBe(false);
  });

  it('makes a command wait while collection commands with many arguments are in flight', () => {
    const client = new TestSession();
    const members = Array.from({ length: 700 }, (_, i) => i).join(' ');
    expect(['a', 'b', 'c'].map(key => client.execute(`SADD ${key} ${members}`))).toEqual([true, true, false]);
    client.begun[1]!.complete({ status: 'unavailable', reason: 'timeout' });
    expect(client.progress).toBe(1);
    expect(['c', 'd'].map(key => client.execute(`SADD ${key} ${members}`))).toEqual([true, false]);
  });

  it.each([1, 1100])('lets a transaction finish after a command with %i members has thrown', count => {
    const failures = { report: () => 'ERR internal error' } as unknown as CommandFailures;
    const client = new TestSession({ failures });
    // A loader's commands run one by one. Those of other clients would fail together, as one slot transaction.
    client.session.connection.isLoader = true;
    vi.spyOn(client, 'run').mockImplementationOnce(() => {
      throw new Error('planted');
    });
    const members = Array.from({ length: count }, (_, i) => i).join(' ');
    for (const line of ['MULTI', `SADD k ${members}`, 'SET k v', 'EXEC']) client.execute(line);
    client.begun[0]!.complete(WRITTEN);
    expect(client.output()).toBe('+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n-ERR internal error\r\n+OK\r\n');
    expect(client.session.isWaiting).toBe(false);
  });

  it('includes the error reply to an invalid command', () => {
    const client = new TestSession();
    client.execute('GET a');
    expect(client.execute('GET')).toBe(true);
    client.begun[0]!.complete(READ_NOTHING);
    expect(client.output()).toBe("$-1\r\n-ERR wrong number of arguments for 'get' command\r\n");
  });

  it('ends with the error reply to a malformed request', () => {
    const client = new TestSession();
    client.execute('GET a');
    client.session.context.reply.error('ERR Protocol error: invalid bulk length');
    client.begun[0]!.complete(READ_NOTHING);
    expect(client.output()).toBe('$-1\r\n-ERR Protocol error: invalid bulk length\r\n');
  });

  it('includes a change of protocol: earlier pending replies keep the old one', () => {
    const client = new TestSession();
    client.execute('GET a');
    client.execute('HELLO 3');
    client.execute('GET b');
    client.begun[1]!.complete(READ_NOTHING);
    client.begun[0]!.complete(READ_NOTHING);
    const output = client.output();
    expect(output.startsWith('$-1\r\n%')).toBe(true);
    expect(output.endsWith('\r\n_\r\n')).toBe(true);
  });
});

describe('Progress', () => {
  it('is reported when an operation is decided after its command has returned, not before', () => {
    const client = new TestSession();
    client.execute('SET k v');
    expect(client.progress).toBe(0);
    client.begun[0]!.complete(WRITTEN);
    expect(client.progress).toBe(1);
    const { run } = client;
    client.run = (_keyspace, _operation, sink) => sink.complete(WRITTEN);
    client.execute('SET k v');
    client.run = run;
    expect([client.progress, client.output()]).toEqual([1, '+OK\r\n+OK\r\n']);
  });

  it('is reported for a deferred reply only if its command has returned', () => {
    const client = new TestSession();
    const { server } = client.environment;
    server.explain = (_db, _key, _what, done) => done([]);
    client.execute('COTERIE EXPLAIN k');
    expect(client.output()).not.toBe('');
    expect(client.progress).toBe(0);
    let answer = () => {};
    server.explain = (_db, _key, _what, done) => {
      answer = () => done([]);
    };
    client.execute('COTERIE EXPLAIN k');
    expect(client.output()).toBe('');
    answer();
    expect(client.progress).toBe(1);
    expect(client.output()).not.toBe('');
  });
});

describe('Before bootstrap', () => {
  it('commands with keys are refused with the reason; R and W are resolved afterwards', () => {
    const nodes = new Nodes();
    for (const name of ['n1', 'n2']) nodes.add(name);
    nodes.linkAll();
    nodes.advance(500);
    const client = new TestSession({ initial: { db: 1, user: nodes.node('n1').users.default } }, nodes);
    client.execute('GET k');
    expect(client.output()).toBe('-CLUSTERDOWN The cluster has not been bootstrapped: 2 of 3 members seen\r\n');
    expect(client.session.connection.selected.readNeed).toBe(1);
    nodes.add('n3');
    nodes.linkAll();
    nodes.advance(3_000);
    client.interceptOperations();
    client.execute('MGET k');
    expect(client.begun[0]!.operation.need).toBe('quorum');
  });
});

describe('CLIENT REPLY', () => {
  it('OFF suppresses all replies, also those that are known later, until ON', () => {
    const client = new TestSession();
    client.execute('GET a');
    for (const line of ['CLIENT REPLY OFF', 'PING', 'GET b', 'NOSUCH', 'CLIENT REPLY SKIP', 'PING'])
      client.execute(line);
    client.execute('CLIENT REPLY ON');
    client.execute('GET c');
    for (const [i, name] of ['a', 'b', 'c'].entries()) client.begun[i]!.complete(value(name));
    expect(client.output()).toBe('$1\r\na\r\n+OK\r\n$1\r\nc\r\n');
  });

  it('SKIP suppresses the reply to the next command', () => {
    const client = new TestSession();
    for (const line of ['CLIENT REPLY SKIP', 'ECHO a', 'ECHO b', 'CLIENT REPLY SKIP', 'NOSUCH', 'ECHO c'])
      client.execute(line);
    expect(client.output()).toBe('$1\r\nb\r\n$1\r\nc\r\n');
  });

  it('OFF lets published messages and the replies to SUBSCRIBE through', () => {
    const client = new TestSession();
    for (const line of ['HELLO 3', 'CLIENT REPLY OFF', 'SUBSCRIBE news', 'PING']) client.execute(line);
    client.session.context.server.channels.publish('channel', Buffer.from('news'), Buffer.from('hello'));
    client.session.sendMessages(Number.POSITIVE_INFINITY);
    expect(client.output()).toMatch(/>3\r\n\$9\r\nsubscribe\r\n.*:1\r\n>3\r\n\$7\r\nmessage\r\n/s);
  });
});
