import { describe, expect, it } from 'vitest';
import { EVENTUAL } from '../../dynamo/test-network.ts';
import type { Nodes } from '../../node/test-nodes.ts';
import { groupSeenBy, ON_DISK, STRONG, StrongClient, threeStrong } from '../../strong/strong-nodes.ts';
import { SLOW } from '../../support/long.ts';

const NAMES = ['n1', 'n2', 'n3'];

/** A library with one function. */
function library(name: string, body: string, before = ''): string {
  return `#!lua name=${name}\n${before} redis.register_function('${name}', function(keys, args) ${body} end)`;
}

const COUNT = library('count', "return redis.call('INCR', keys[1])");
const LOADED = '$5\r\ncount\r\n';

function load(nodes: Nodes, node: string, code = COUNT): string {
  return new StrongClient(nodes, node).call(['FUNCTION', 'LOAD', 'REPLACE', code]);
}

describe('A library of functions in a strong keyspace', () => {
  it('is known on every node, after restarts and a change of the leader', SLOW, () => {
    const nodes = threeStrong(ON_DISK);
    expect(load(nodes, 'n2')).toBe(LOADED);
    expect(load(nodes, 'n3', library('gone', ''))).toBe('$4\r\ngone\r\n');
    expect(new StrongClient(nodes, 'n1').call('FUNCTION DELETE gone')).toBe('+OK\r\n');
    let count = 0;
    for (const killed of [[], ...NAMES.map(name => [name]), NAMES]) {
      for (const name of killed) nodes.kill(name);
      for (const name of killed) nodes.add(name, { keyspaces: [EVENTUAL, ON_DISK] });
      nodes.linkAll();
      nodes.advance(5_000);
      for (const name of NAMES) {
        const client = new StrongClient(nodes, name);
        expect(client.call('FCALL count 1 n'), `${name} after ${killed}`).toBe(`:${++count}\r\n`);
        expect(client.call('FCALL gone 0')).toBe('-ERR Function not found\r\n');
      }
    }
  });

  it('is known to a new voter, which installs a snapshot', SLOW, () => {
    const nodes = threeStrong(ON_DISK);
    expect(load(nodes, 'n1')).toBe(LOADED);
    const client = new StrongClient(nodes, 'n2');
    const value = 'x'.repeat(1 << 20);
    // More than the log keeps.
    for (let i = 0; i < 20; i++) client.call(`SET k ${value}`);
    nodes.kill('n3');
    nodes.drives.delete('n3');
    nodes.advance(2_000);
    nodes.add('n3', { keyspaces: [EVENTUAL, ON_DISK] });
    nodes.linkAll();
    nodes.advance(20_000);
    // What it has written to its disk.
    nodes.kill('n3');
    nodes.add('n3', { keyspaces: [EVENTUAL, ON_DISK] });
    nodes.linkAll();
    nodes.advance(5_000);
    nodes.kill('n1');
    nodes.advance(3_000);
    const onNewVoter = new StrongClient(nodes, 'n3');
    expect(onNewVoter.call('FCALL count 1 n')).toBe(':1\r\n');
    expect(onNewVoter.call('FUNCTION LIST WITHCODE')).toBe(client.call('FUNCTION LIST WITHCODE'));
  });

  it('is as it was loaded at each call, on all replicas and whatever they have run before', () => {
    const nodes = threeStrong();
    load(
      nodes,
      'n1',
      library('f', "n = n + 1 t[#t + 1] = n redis.call('APPEND', 'log', n) return #t", 'local n, t = 0, {}'),
    );
    for (const name of NAMES)
      for (let i = 0; i < 3; i++) expect(new StrongClient(nodes, name).call('FCALL f 0')).toBe(':1\r\n');
    for (const name of NAMES) expect(new StrongClient(nodes, name).call('GET log')).toBe('$9\r\n111111111\r\n');
  });

  it('has a name of at most 1,000 characters, and so has a function', () => {
    const nodes = threeStrong();
    const long = 'f'.repeat(1_001);
    const withLongFunction = `#!lua name=x\nredis.register_function('${long}', function() end)`;
    expect(load(nodes, 'n1', library(long, ''))).toBe('-ERR Library names have at most 1000 characters\r\n');
    expect(load(nodes, 'n1', withLongFunction)).toMatch(/ERR Function names have at most 1000 characters\r\n$/);
    expect(load(nodes, 'n1', withLongFunction.replace('ff', 'f'))).toBe('$1\r\nx\r\n');
  });

  it('counts in INFO', () => {
    const nodes = threeStrong();
    load(nodes, 'n1');
    const client = new StrongClient(nodes, 'n2');
    client.call(['EVAL', 'return 1', '0']);
    const info = client.call('INFO memory');
    expect(info.match(/number_of_\w+:\d/g)).toEqual([
      'number_of_cached_scripts:1',
      'number_of_functions:1',
      'number_of_libraries:1',
    ]);
  });

  it('stays after FLUSHALL and SCRIPT FLUSH, as in Redis', () => {
    const nodes = threeStrong();
    load(nodes, 'n1');
    const client = new StrongClient(nodes, 'n1');
    for (const command of ['FLUSHDB', 'FLUSHALL', 'SCRIPT FLUSH']) expect(client.call(command)).toBe('+OK\r\n');
    expect(client.call('FCALL count 1 n')).toBe(':1\r\n');
  });

  it('is refused if its code runs too long or uses too much memory', SLOW, () => {
    const nodes = threeStrong();
    for (const code of [
      'while true do end',
      'local t = {} for i = 1, 1e7 do t[i] = {} end',
      "local s = 'x' while true do s = s .. s end",
    ])
      expect(load(nodes, 'n1', library('f', 'return 1', code))).toMatch(
        /^-ERR (?:Error registering functions: ERR )?(?:the script takes too long|not enough memory)/,
      );
    expect(new StrongClient(nodes, 'n2').call('FUNCTION LIST')).toBe('*0\r\n');
  });
});

describe('A function in a strong keyspace', () => {
  it('needs no entry in the log if it is called with FCALL_RO', () => {
    const nodes = threeStrong();
    load(
      nodes,
      'n1',
      `#!lua name=x
      redis.register_function{function_name = 'f', flags = {'no-writes'},
        callback = function(keys) return redis.call('GET', keys[1]) end}`,
    );
    new StrongClient(nodes, 'n1').call('SET k v');
    const before = groupSeenBy(nodes, 'n1').commit;
    for (const name of NAMES) expect(new StrongClient(nodes, name).call('FCALL_RO f 1 k')).toBe('$1\r\nv\r\n');
    expect(groupSeenBy(nodes, 'n1').commit).toBe(before);
  });

  it('may yield, and is stopped when it takes too long', SLOW, () => {
    const nodes = threeStrong();
    load(nodes, 'n1', library('f', "for i = 1, args[1] do redis.call('INCR', keys[1]) end return {keys[1], args[1]}"));
    const client = new StrongClient(nodes, 'n1');
    client.send('FCALL f 1 n 9000');
    nodes.advance(1_000);
    expect(client.replies()).toBe('*2\r\n$1\r\nn\r\n$4\r\n9000\r\n');
    load(nodes, 'n1', library('f', 'while true do end'));
    client.send('FCALL f 0');
    nodes.advance(2_000);
    expect(client.replies()).toBe('-ERR the script takes too long script: f\r\n');
  });

  it('can be called often in one transaction, though its library took long to load', SLOW, () => {
    const nodes = threeStrong();
    const client = new StrongClient(nodes, 'n2');
    load(nodes, 'n1', library('f', "return redis.call('INCR', 'n')", 'for i = 1, 2e5 do end'));
    client.send('MULTI');
    for (let i = 0; i < 500; i++) client.send('FCALL f 0');
    client.replies();
    client.send('EXEC');
    nodes.advance(1_000);
    expect(client.replies()).toMatch(/^\*500\r\n:1\r\n.*:500\r\n$/s);
  });

  it('serves blocked clients', () => {
    const nodes = threeStrong();
    load(nodes, 'n1', library('f', "return redis.call('RPUSH', keys[1], 'a')"));
    const waiting = new StrongClient(nodes, 'n2');
    waiting.call('BLPOP l 0');
    expect(new StrongClient(nodes, 'n3').call('FCALL f 1 l')).toBe(':1\r\n');
    expect(waiting.replies()).toBe('*2\r\n$1\r\nl\r\n$1\r\na\r\n');
  });

  it('publishes the events of its commands', () => {
    const nodes = threeStrong();
    load(nodes, 'n1');
    const subscriber = new StrongClient(nodes, 'n2');
    subscriber.call('CONFIG SET notify-keyspace-events EA');
    subscriber.call('SUBSCRIBE __keyevent@3__:incrby');
    new StrongClient(nodes, 'n3').call('FCALL count 1 n');
    subscriber.session.sendMessages(1_000);
    expect(subscriber.replies()).toBe('*3\r\n$7\r\nmessage\r\n$21\r\n__keyevent@3__:incrby\r\n$1\r\nn\r\n');
  });

  it('may free memory when there is none left only if it declares allow-oom', SLOW, () => {
    const nodes = threeStrong({ ...STRONG, maxMemoryBytes: 100_000 });
    const client = new StrongClient(nodes, 'n1');
    const register = (name: string, flags: string): string =>
      `redis.register_function{function_name = '${name}', flags = {${flags}},
        callback = function(keys) return redis.call('DEL', keys[1]) end}`;
    load(nodes, 'n1', `#!lua name=x\n${register('plain', '')} ${register('frees', "'allow-oom'")}`);
    for (let i = 0; i < 30; i++) client.call(`SET k${i} ${'x'.repeat(5_000)}`);
    expect(client.call('FCALL plain 1 k1')).toMatch(/^-OOM allow-oom flag is not set/);
    expect(load(nodes, 'n1')).toMatch(/^-OOM /);
    expect(client.call('FCALL frees 1 k1')).toBe(':1\r\n');
  });
});
