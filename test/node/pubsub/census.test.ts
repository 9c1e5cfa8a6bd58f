import { describe, expect, it } from 'vitest';
import { Census } from '../../../src/commands/ports/census.ts';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import { runAllSteps } from '../../../src/lib/steps.ts';
import { decodeBatch, encodeBatch } from '../../../src/strong/machine/requests/batch.ts';
import { StrongClient, threeStrong } from '../../strong/strong-nodes.ts';
import { requestOf, runOn, testMachine } from '../../strong/test-machine.ts';

const PUBLISH = "return redis.call('PUBLISH', 'ne' .. 'ws', 'hello')";
const NUMSUB = "return redis.call('PUBSUB', 'NUMSUB', ARGV[1] or 'news')[2]";

/** Three nodes, of which each has a subscriber of `news`. */
function cluster() {
  const nodes = threeStrong();
  const subscribe = (name: string, line: string): StrongClient => {
    const subscriber = new StrongClient(nodes, name);
    subscriber.call(line);
    return subscriber;
  };
  const subscribers = ['n1', 'n2', 'n3'].map(name => subscribe(name, 'SUBSCRIBE news'));
  const client = new StrongClient(nodes, 'n2');
  const call = (...args: readonly string[]): string => client.call(args).replaceAll('\r\n', ' ').trim();
  return { nodes, client, call, subscribe, subscribers };
}

describe('A script', () => {
  it('counts the subscribers of channels, patterns and shard channels on all nodes', () => {
    const { call, subscribe, subscribers } = cluster();
    subscribe('n1', 'PSUBSCRIBE n* other*');
    subscribe('n3', 'SSUBSCRIBE news');
    const calls = ['PUBLISH news m', 'SPUBLISH news m', 'PUBLISH none m', 'PUBLISH x m', 'PUBSUB NUMPAT'].concat(
      ['NUMSUB news x', 'SHARDNUMSUB news', 'CHANNELS', 'CHANNELS x*', 'SHARDCHANNELS'].map(each => `PUBSUB ${each}`),
    );
    const inScripts = calls.map(line => call('EVAL', 'return redis.call(unpack(ARGV))', '0', ...line.split(' ')));
    expect(inScripts.slice(0, 5)).toEqual([':4', ':1', ':1', ':0', ':2']);
    expect(inScripts).toEqual(calls.map(line => call(...line.split(' '))));
    subscribers[0]!.call('UNSUBSCRIBE');
    expect(call('EVAL', NUMSUB, '0')).toBe(':2');
  });

  it('counts them however many other scripts share its log entry', () => {
    const { nodes, subscribe } = cluster();
    subscribe('n1', `SUBSCRIBE ${Array.from({ length: 300 }, (_, i) => `channel:${i}`).join(' ')}`);
    const clients = Array.from({ length: 300 }, () => new StrongClient(nodes, 'n2'));
    for (const [i, client] of clients.entries())
      client.send(['EVAL', "return redis.call('PUBLISH', ARGV[2], 'm')", '0', `${i}`.repeat(100), `channel:${i}`]);
    nodes.advance(200);
    expect([...new Set(clients.map(client => client.replies()))]).toEqual([':1\r\n']);
  });

  it('counts them when it is called by its hash, as a function, read-only or in a transaction', () => {
    const { call } = cluster();
    const sha = call('SCRIPT', 'LOAD', PUBLISH).split(' ')[1]!;
    call('FUNCTION', 'LOAD', `#!lua name=l\nredis.register_function('f', function() ${PUBLISH} end)`);
    call('SCRIPT', 'LOAD', NUMSUB);
    const replies = [call('EVALSHA', sha, '0'), call('FCALL', 'f', '0'), call('EVAL_RO', NUMSUB, '0')];
    for (const args of [['MULTI'], ['SET', 'k', 'v'], ['EVALSHA', sha, '0']]) call(...args);
    expect([...replies, call('EXEC')]).toEqual([':3', ':3', ':3', '*2 +OK :3']);
  });

  it('counts them wherever a long source names the command', () => {
    const { call } = cluster();
    for (const spaces of [65_510, 65_515, 200_000]) expect(call('EVAL', ' '.repeat(spaces) + PUBLISH, '0')).toBe(':3');
  });

  it('stores the same count on all replicas', () => {
    const { nodes, call } = cluster();
    call('EVAL', "redis.call('SET', 'k', redis.call('PUBLISH', 'news', 'm'))", '0');
    for (const name of ['n1', 'n2', 'n3']) expect(new StrongClient(nodes, name).call('GET k')).toBe('$1\r\n3\r\n');
  });

  it('sees only the channels among its arguments if there are many', () => {
    const { call, subscribe } = cluster();
    const many = (from: number, length: number) => Array.from({ length }, (_, i) => `${'c'.repeat(500)}${from + i}`);
    subscribe('n3', `SUBSCRIBE ${many(0, 5).join(' ')}`);
    const byKey = "return redis.call('PUBLISH', KEYS[1], 'm')";
    expect([call('EVAL', PUBLISH, '0'), call('EVAL', byKey, '1', 'news'), call('EVAL', NUMSUB, '0')]).toEqual([
      ':0',
      ':3',
      ':3',
    ]);
    subscribe('n1', `SUBSCRIBE ${many(5, 62).join(' ')}`);
    expect([call('EVAL', NUMSUB, '0', 'news'), call('EVAL', NUMSUB, '0', 'none')]).toEqual([':3', ':0']);
    for (const script of [NUMSUB, "return redis.call('PUBSUB', 'CHANNELS')"])
      expect(call('EVAL', script, '0')).toContain('-ERR the cluster has too many channels');
  });

  it('causes no query unless it names such a command, and then only of nodes that may have subscribers', () => {
    const nodes = threeStrong();
    new StrongClient(nodes, 'n3').call('SUBSCRIBE news');
    const asked: string[] = [];
    nodes.lost = ({ to, bytes }) => {
      if (bytes[0] === MessageType.censusQuery) asked.push(to);
      return false;
    };
    const client = new StrongClient(nodes, 'n2');
    for (const script of ["return redis.call('SET', 'published', 1)", PUBLISH, PUBLISH])
      client.call(['EVAL', script, '0']);
    expect(asked).toEqual(['n1', 'n3', 'n3']);
  });

  it('waits for an unresponsive node once, and keeps its order with later writes', () => {
    const { nodes, client, call } = cluster();
    nodes.lost = ({ from, bytes }) => from === 'n3' && bytes[0] === MessageType.census;
    client.send(['EVAL', `redis.call('SET', 'k', 1) ${PUBLISH}`, '0']);
    client.send('INCR k');
    nodes.advance(700);
    expect(client.replies()).toBe(':2\r\n:2\r\n');
    client.send(['EVAL', PUBLISH, '0']);
    nodes.settle();
    expect(client.replies()).toBe(':2\r\n');
    nodes.lost = () => false;
    call('EVAL', PUBLISH, '0');
    expect(call('EVAL', PUBLISH, '0')).toBe(':3');
  });
});

it('an entry before log version 7 has no census, and its scripts get the replies of 0.7.0', () => {
  const batch = { time: { ms: 1, offsetMs: 0 }, limitBytes: 0, requests: [requestOf('PING')], census: new Census() };
  const [old, current] = ([6, 7] as const).map(version => runAllSteps(decodeBatch(encodeBatch({ ...batch, version }))));
  expect([old!.census, current!.census]).toEqual([undefined, expect.any(Census)]);
  const machine = testMachine();
  expect(runOn(machine, ['EVAL', PUBLISH, '0'], 6)).toBe(':0\r\n');
  expect(runOn(machine, ['EVAL', NUMSUB, '0'], 6)).toContain('-ERR This Redis command is not allowed from script');
});
