import { describe, expect, it } from 'vitest';
import { sha1Hex } from '../../../src/lib/sha.ts';
import { EVENTUAL } from '../../dynamo/test-network.ts';
import type { Nodes } from '../../node/test-nodes.ts';
import { STRONG, StrongClient, threeStrong } from '../../strong/strong-nodes.ts';
import { SLOW } from '../../support/long.ts';

const NAMES = ['n1', 'n2', 'n3'];
const ON_DISK = { ...STRONG, durability: 'sync' } as const;

/** With a step limit that an endless script reaches in about a second. */
const LIMITED = { ...STRONG, scriptSteps: 100_000_000 };

const COUNT = "return redis.call('INCR', KEYS[1])";
const SHA = sha1Hex(Buffer.from(COUNT));
const ENDLESS = 'while true do end';

function commitOf(nodes: Nodes): number {
  return nodes.nodes.get('n1')!.server.groups()[0]!.commit;
}

/** What a subscriber has got since the last call. */
function publishedTo(subscriber: StrongClient): string {
  subscriber.session.sendMessages(1_000);
  return subscriber.replies();
}

describe('A script in a strong keyspace', () => {
  it('runs on every replica, including the writes made before it failed', () => {
    const nodes = threeStrong();
    const clients = NAMES.map(name => new StrongClient(nodes, name));
    const half = "redis.call('SET', KEYS[1], ARGV[1]) redis.call('INCR', KEYS[1]) redis.call('SET', KEYS[1], 'end')";
    for (const [i, client] of clients.entries()) {
      expect(client.call(['EVAL', half, '1', 'k', `text${i}`])).toMatch(/^-ERR value is not an integer/);
      // Each voter serves reads from its own copy.
      for (const reader of clients) expect(reader.call('GET k')).toBe(`$5\r\ntext${i}\r\n`);
    }
  });

  it('is found by its SHA-1 on every node, after restarts and a change of the leader', SLOW, () => {
    const nodes = threeStrong(ON_DISK);
    const loaded = 'return 7';
    expect(new StrongClient(nodes, 'n1').call(['EVAL', COUNT, '1', 'n'])).toBe(':1\r\n');
    expect(new StrongClient(nodes, 'n2').call(['SCRIPT', 'LOAD', loaded])).toContain(sha1Hex(Buffer.from(loaded)));
    let count = 1;
    for (const restarted of [...NAMES, 'all']) {
      const killed = restarted === 'all' ? NAMES : [restarted];
      for (const name of killed) nodes.kill(name);
      for (const name of killed) nodes.add(name, { keyspaces: [EVENTUAL, ON_DISK] });
      nodes.linkAll();
      nodes.advance(5_000);
      for (const name of NAMES) {
        const client = new StrongClient(nodes, name);
        expect(client.call(`EVALSHA ${SHA} 1 n`), `${name} after ${restarted}`).toBe(`:${++count}\r\n`);
        expect(client.call(`EVALSHA_RO ${sha1Hex(Buffer.from(loaded))} 0`)).toBe(':7\r\n');
      }
    }
  });

  it('is known to a new voter, which gets the script cache in a snapshot', SLOW, () => {
    const nodes = threeStrong();
    expect(new StrongClient(nodes, 'n1').call(['EVAL', COUNT, '1', 'n'])).toBe(':1\r\n');
    const client = new StrongClient(nodes, 'n2');
    const value = 'x'.repeat(1 << 20);
    // More than the log keeps.
    for (let i = 0; i < 20; i++) client.call(`SET k ${value}`);
    nodes.kill('n3');
    nodes.advance(2_000);
    nodes.add('n3', { keyspaces: [EVENTUAL, STRONG] });
    nodes.linkAll();
    nodes.advance(20_000);
    nodes.kill('n1');
    nodes.advance(3_000);
    expect(new StrongClient(nodes, 'n3').call(`EVALSHA ${SHA} 1 n`)).toBe(':2\r\n');
  });

  it('is gone everywhere after SCRIPT FLUSH', () => {
    const nodes = threeStrong();
    const clients = NAMES.map(name => new StrongClient(nodes, name));
    clients[0]!.call(['EVAL', COUNT, '1', 'n']);
    for (const client of clients) expect(client.call(`SCRIPT EXISTS ${SHA}`)).toBe('*1\r\n:1\r\n');
    expect(clients[1]!.call('SCRIPT FLUSH')).toBe('+OK\r\n');
    for (const client of clients)
      expect(client.call(`EVALSHA ${SHA} 1 n`)).toBe('-NOSCRIPT No matching script. Please use EVAL.\r\n');
  });

  it('needs an entry in the log only once if it reads', () => {
    const nodes = threeStrong();
    const client = new StrongClient(nodes, 'n2');
    const read = ['EVAL_RO', "return redis.call('GET', KEYS[1])", '1', 'k'];
    client.call('SET k v');
    const before = commitOf(nodes);
    expect(client.call(read)).toBe('$1\r\nv\r\n');
    expect(commitOf(nodes)).toBe(before + 1);
    for (const name of NAMES) expect(new StrongClient(nodes, name).call(read)).toBe('$1\r\nv\r\n');
    expect(commitOf(nodes)).toBe(before + 1);
  });

  it('runs in a transaction, between its other commands', () => {
    const nodes = threeStrong();
    const client = new StrongClient(nodes, 'n3');
    for (const command of ['MULTI', 'SET n 5', ['EVAL', COUNT, '1', 'n'], `EVALSHA ${SHA} 1 n`, 'GET n', 'EXEC'])
      client.send(command);
    nodes.advance(500);
    expect(client.replies()).toBe(`+OK\r\n${'+QUEUED\r\n'.repeat(4)}*4\r\n+OK\r\n:6\r\n:7\r\n$1\r\n7\r\n`);
  });

  it("sees the log's clock, the same on all replicas", () => {
    const nodes = threeStrong();
    nodes.wallOffsetsMs.set('n2', 100);
    nodes.wallOffsetsMs.set('n3', -100);
    const stamp = "local t = redis.call('TIME') redis.call('SET', 'at', t[1] .. '.' .. t[2]) return t[1]";
    for (const name of NAMES) {
      expect(new StrongClient(nodes, name).call(['EVAL', stamp, '0'])).toMatch(/^\$10\r\n18000000\d\d\r\n$/);
      expect(new Set(NAMES.map(reader => new StrongClient(nodes, reader).call('GET at'))).size).toBe(1);
    }
  });

  it('is stopped when it takes too long, and other commands run after it in their order', SLOW, () => {
    const nodes = threeStrong(LIMITED);
    const client = new StrongClient(nodes, 'n1');
    const other = new StrongClient(nodes, 'n2');
    const before = commitOf(nodes);
    const clients = [client, client, other].map((each, i) => {
      each.send(['EVAL', `redis.call('SET', 'last', '${i}') ${ENDLESS}`, '0']);
      return each;
    });
    client.send('APPEND last !');
    client.send('GET last');
    nodes.advance(2_000);
    expect(client.replies()).toMatch(/^(-ERR the script takes too long [^\r]+\r\n){2}:2\r\n\$2\r\n\d!\r\n$/);
    expect(other.replies()).toMatch(/^-ERR the script takes too long/);
    // One entry does not keep the voters busy for as long as all scripts together.
    expect(commitOf(nodes) - before).toBeGreaterThanOrEqual(clients.length);
  });

  it('is stopped after tens of thousands of commands, on all replicas after the same one', SLOW, () => {
    const nodes = threeStrong(LIMITED);
    const client = new StrongClient(nodes, 'n1');
    expect(client.call(['EVAL', "while true do redis.call('INCR', 'n') end", '0'])).toMatch(/^-ERR .* takes too long/);
    const counts = NAMES.map(name => new StrongClient(nodes, name).call('GET n'));
    expect(new Set(counts).size).toBe(1);
    expect(Number(counts[0]!.split('\r\n')[1])).toBeGreaterThan(50_000);
  });

  it('may free memory when there is none left, but not allocate any', SLOW, () => {
    const nodes = threeStrong({ ...STRONG, maxMemoryBytes: 100_000 });
    const client = new StrongClient(nodes, 'n1');
    const value = 'x'.repeat(5_000);
    for (let i = 0; i < 30; i++) client.call(`SET k${i} ${value}`);
    expect(client.call(['EVAL', "return redis.call('SET', KEYS[1], 'x')", '1', 'new'])).toMatch(/^-OOM /);
    expect(client.call(['EVAL', "#!lua\nreturn redis.call('DEL', KEYS[1])", '1', 'k1'])).toMatch(/^-OOM allow-oom/);
    expect(client.call(['EVAL', "return redis.call('DEL', unpack(KEYS))", '3', 'k1', 'k2', 'k3'])).toBe(':3\r\n');
    expect(client.call(['EVAL', "return redis.call('SET', KEYS[1], 'x')", '1', 'new'])).toBe('+OK\r\n');
  });

  it('shares the steps of its transaction with the other scripts', SLOW, () => {
    const nodes = threeStrong(LIMITED);
    const client = new StrongClient(nodes, 'n1');
    for (const command of ['MULTI', ['EVAL', ENDLESS, '0'], ['EVAL', COUNT, '1', 'n'], 'SET k v', 'EXEC'])
      client.send(command);
    nodes.advance(1_000);
    expect(client.replies()).toMatch(/\*3\r\n(-ERR [^\r]* takes too long[^\r]*\r\n){2}\+OK\r\n$/);
  });

  it('cannot load bytecode, nor more source text than the limit', SLOW, () => {
    const nodes = threeStrong(LIMITED);
    const client = new StrongClient(nodes, 'n1');
    const dumped = 'return {loadstring(string.dump(function() return 1 end))}';
    expect(client.call(['EVAL', dumped, '0'])).toBe('*0\r\n');
    expect(client.call(['EVAL', '\x1bLua', '0'])).toMatch(/^-ERR Error compiling script .* bytecode is not allowed/);
    const many = "local s = ('x'):rep(2e5) local t = {} for i = 1, 7000 do t[i] = s end";
    expect(client.call(['EVAL', `${many} return redis.call('MGET', unpack(t))`, '0'])).toMatch(/more than 64 MiB/);
    expect(client.call(['EVAL', `${many} redis.log(3, unpack(t))`, '0'])).toMatch(/more than 64 MiB/);
    expect(client.call(['EVAL', `${many} return t`, '0'])).toMatch(/^-ERR .*(more than 64 MiB|takes too long)/);
    expect(client.call(['EVAL', `${many} return cjson.encode(t)`, '0'])).toMatch(
      /^-ERR .*(not enough memory|too long)/,
    );
    expect(client.call(['EVAL', `${many} return cmsgpack.pack(t)`, '0'])).toMatch(
      /^-ERR .*(not enough memory|too long)/,
    );
  });

  it('cannot write without bound', SLOW, () => {
    const nodes = threeStrong({ ...STRONG, maxMemoryBytes: 64 << 20 });
    const client = new StrongClient(nodes, 'n1');
    const grow = "redis.call('SETRANGE', 'big', 3e7, 'x') for i = 1, 1e6 do redis.call('COPY', 'big', 'big' .. i) end";
    expect(client.call(['EVAL', grow, '0'])).toMatch(/^-ERR the script has written more than 64 MiB/);
    expect(client.call('DBSIZE')).toBe(':3\r\n');
  });

  it('publishes once, to the subscribers of all nodes', () => {
    const nodes = threeStrong();
    const subscribers = NAMES.map(name => new StrongClient(nodes, name));
    for (const each of subscribers) expect(each.call('SUBSCRIBE news')).toContain('subscribe');
    const publish = "redis.call('SET', 'k', 'v') return redis.call('PUBLISH', KEYS[1], ARGV[1])";
    expect(new StrongClient(nodes, 'n2').call(['EVAL', publish, '1', 'news', 'hello'])).toBe(':3\r\n');
    for (const each of subscribers)
      expect(publishedTo(each)).toBe('*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$5\r\nhello\r\n');
    const reading = ['EVAL_RO', publish.slice(publish.indexOf('return')), '1', 'news', 'hello'];
    expect(new StrongClient(nodes, 'n2').call(reading)).toMatch(/^-ERR Write commands are not allowed/);
    for (const each of subscribers) expect(publishedTo(each)).toBe('');
  });

  it('may run in a transaction, which publishes once, too', () => {
    const nodes = threeStrong();
    const subscriber = new StrongClient(nodes, 'n3');
    subscriber.call('SUBSCRIBE news');
    const client = new StrongClient(nodes, 'n2');
    for (const command of ['MULTI', 'GET k', 'PUBLISH news hello', ['EVAL', "return redis.call('INCR', 'k')", '0']])
      client.call(command);
    expect(client.call('EXEC')).toBe('*3\r\n$-1\r\n:1\r\n:1\r\n');
    expect(publishedTo(subscriber)).toBe('*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$5\r\nhello\r\n');
  });

  it('is not in the cache of other databases, which refuse functions with an error that names database 3', () => {
    const nodes = threeStrong();
    const client = new StrongClient(nodes, 'n1');
    const sha = client.call('SCRIPT LOAD return').split('\r\n')[1];
    expect(client.call(`EVALSHA ${sha} 0`)).toBe('$-1\r\n');
    client.call('SELECT 0');
    expect(client.call(`EVALSHA ${sha} 0`)).toMatch(/^-NOSCRIPT/);
    for (const command of ['FCALL x 0', 'FCALL_RO x 0', 'FUNCTION LOAD x'])
      expect(client.call(command)).toMatch(/^-ERR .*SELECT 3/);
    expect(client.call('SCRIPT KILL')).toMatch(/^-NOTBUSY/);
  });
});
