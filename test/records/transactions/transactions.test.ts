import { describe, expect, it, vi } from 'vitest';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import { Payload } from '../../../src/protocol/rdb/payload.ts';
import { ENCODING } from '../../../src/protocol/rdb/value-output.ts';
import { StringHistory } from '../../../src/records/transactions/string-changes.ts';
import { TransactionRunner } from '../../../src/records/transactions/transaction-runner.ts';
import { pairs, plain } from '../crdt/crdt-nodes.ts';
import { defaultNodes, KEYSPACES, multi, scriptOf } from './transaction-nodes.ts';

const LIMITER = ['SET {t}n 0 PX 900000 NX', 'INCRBY {t}n 2', 'HSETNX {t}h f 0', 'HINCRBY {t}h f 3', 'ZINCRBY {t}z 4 m'];

describe.each([0, 2])('after a partition in database %i', db => {
  function countOnBothSides(): readonly string[] {
    const nodes = defaultNodes();
    nodes.whileCut(db, (most, alone) => {
      for (const client of [most, alone]) {
        multi(client, ...LIMITER);
        client.call(scriptOf(LIMITER, ['{t}n']));
      }
    });
    return ['GET {t}n', 'HGET {t}h f', 'ZSCORE {t}z m', 'PERSIST {t}n'].map(line => nodes.replies(db, line)[0]!);
  }

  it('the increments of transactions and scripts add up', () => {
    expect(countOnBothSides()).toEqual(['8', '12', '16', ':1']);
  });

  it('they would not if they were written as values', () => {
    vi.spyOn(StringHistory.prototype, 'changed').mockImplementation(function (this: StringHistory) {
      this.isOverwritten = true;
    });
    expect(countOnBothSides()[0]).toBe('4');
  });

  it('a transaction has deleted what it named, although its node had missed that', () => {
    const nodes = defaultNodes();
    nodes.whileCut(db, (most, alone) => {
      most.call('SET {t}k v');
      nodes.advance(100);
      multi(alone, 'DEL {t}k', 'SET {t}other v');
    });
    expect(nodes.replies(db, 'EXISTS {t}k')).toEqual([':0']);
  });
});

describe.each([0, 1, 2])('a transaction in database %i', db => {
  it('runs at one instant', () => {
    const nodes = defaultNodes();
    const client = nodes.at('n2', db);
    // The clock moves at each reading, and the key expires at a different one in each round.
    nodes.onWallClock = () => void nodes.nowMs++;
    for (let ms = 1; ms < 30; ms++) {
      client.call(`SET k 5 PX ${ms}`);
      expect(multi(client, 'SET k 0 PX 900000 NX', 'INCR k', 'PEXPIRETIME k')).not.toContain(':-1');
    }
  });

  it('publishes its events and messages once, and only if it takes effect', () => {
    const nodes = defaultNodes();
    const client = nodes.client('n1', 'CONFIG SET notify-keyspace-events EA', `SELECT ${db}`);
    nodes.advance(200);
    const subscriber = nodes.client('n3', 'PSUBSCRIBE *');
    const heard = (): readonly string[] => {
      nodes.advance(200);
      return [...subscriber.received().matchAll(/__:(\w+)|news/g)].map(([all, event]) => event ?? all).sort();
    };
    heard();
    client.call(scriptOf(['SET {t}a 1', 'HSET {t}undeclared f v', 'PUBLISH news m'], ['{t}a']));
    expect(heard()).toEqual(['hset', 'news', 'set']);
    expect(multi(client, 'INCR {t}a', 'PUBLISH news m', 'DEL {t}a')).toBe('*3 :2 :1 :1');
    expect(heard()).toEqual(['del', 'incrby', 'news']);
    const runaway = "redis.call('set', KEYS[1], 1) redis.call('publish', 'news', 'm') while true do end";
    expect(client.call(`EVAL "${runaway}" 1 {t}a`)).toMatch(
      /^-ERR a script of more than 15000000 steps needs a strong/,
    );
    expect([heard(), client.call('EXISTS {t}a')]).toEqual([[], ':0']);
  });

  it('counts the receivers of its messages on all nodes', () => {
    const nodes = defaultNodes();
    nodes.client('n2', 'SUBSCRIBE news');
    nodes.client('n3', 'PSUBSCRIBE n*');
    for (const name of nodes.nodes.keys())
      for (const keys of [['k'], []]) {
        const script = scriptOf(['PUBLISH news m', 'PUBLISH other m', 'PUBSUB NUMPAT', 'INCR k'], keys);
        expect(nodes.at(name, db).call(script)).toMatch(/^\*4 :2 :0 :1 :\d$/);
      }
  });

  it("publishes in the order of its connection's commands", () => {
    const nodes = defaultNodes();
    const subscriber = nodes.client('n3', 'SUBSCRIBE news');
    const numbers = Array.from({ length: 20 }, (_, i) => i);
    const client = nodes.at('n1', db);
    nodes.areSlow = true;
    client.pipeline(
      numbers.map(i => (i % 7 === 6 ? `PUBLISH news m${i}` : scriptOf([`PUBLISH news m${i}`], [`k${i}`]))),
    );
    nodes.advance(500);
    expect(subscriber.received().match(/(?<= m)\d+/g)).toEqual(numbers.map(String));
  });

  it("checks the calls of a script against its user's permissions, on whichever node runs it", () => {
    const nodes = defaultNodes();
    nodes.client('n1', 'ACL SETUSER ann on >pw +@all -del ~{t}ann*');
    nodes.advance(1_000);
    for (const name of nodes.nodes.keys()) {
      const client = nodes.client(name, 'AUTH ann pw', `SELECT ${db}`);
      const reply = client.call(scriptOf(['SET {t}ann 1', 'DEL {t}ann', 'SET {t}bob 1'], ['{t}ann']));
      expect(reply).toMatch(/^\*3 \+OK -.*no permissions to run the 'del' .* -.*permissions to access a key/);
    }
  });

  it('is refused as a whole above maxmemory, unless it only deletes', () => {
    const nodes = defaultNodes(3, { keyspaces: KEYSPACES.map(policy => ({ ...policy, maxMemoryBytes: 1 << 20 })) });
    const client = nodes.at('n1', db);
    client.call('SET {t}a 1');
    expect(client.call(scriptOf(['DEL {t}a', 'SETRANGE {t}b 2000000 x'], ['{t}a', '{t}b']))).toMatch(/^-OOM/);
    expect(multi(client, 'DEL {t}a', 'SETRANGE {t}b 2000000 x')).toMatch(/^\*2 -OOM.* -OOM/);
    expect(client.call(scriptOf(['DEL {t}a {t}b'], ['{t}a', '{t}b']))).toBe('*1 :1');
  });

  it('gives new keys the default TTL', () => {
    const nodes = defaultNodes(3, { keyspaces: KEYSPACES.map(policy => ({ ...policy, ttlMs: 100_000 })) });
    const client = nodes.at('n1', db);
    multi(client, 'INCR {t}a', 'APPEND {t}b x', 'SADD {t}c m', 'SADD {t}d m', 'PERSIST {t}d');
    multi(client, 'SADD {t}d other');
    expect(client.pipeline(['a', 'b', 'c', 'd'].map(key => `TTL {t}${key}`))).toBe(':100 :100 :100 :-1');
  });

  it('rejects a script on several slots', () => {
    const client = defaultNodes().at('n1', db);
    expect(client.call(scriptOf(['GET a'], ['a', 'b']))).toMatch(/^-CROSSSLOT/);
  });

  it.each([
    ['RPUSH {t}l x', /^-ERR RPUSH needs a strong/],
    ['KEYS *', /^-ERR KEYS needs a strong/],
    ['INCR elsewhere', /^-ERR .* non local key/],
    ['CLUSTER KEYSLOT k', /^-ERR .* not allowed from script/],
  ])('changes nothing if its script meets %s, even in pcall', (line, error) => {
    const client = defaultNodes().at('n1', db);
    const script = scriptOf(['INCR {t}a', line, 'INCR {t}a'], ['{t}a']);
    expect(client.call(script)).toMatch(error);
    expect(multi(client, 'INCR {t}b', script)).toMatch(/^\*2 -ERR .* -ERR /);
    expect(client.call('EXISTS {t}a {t}b')).toBe(':0');
  });

  it('changes nothing if it restores a list', () => {
    const nodes = defaultNodes();
    const list = Payload.of(ENCODING.plainList, [Buffer.from([1, 1, 97])]);
    list.addBlocks(0, list.blocks);
    const payload = [...list.seal()].map(byte => `\\x${byte.toString(16).padStart(2, '0')}`).join('');
    const client = nodes.at('n1', db);
    expect(multi(client, 'INCR {t}a', `RESTORE {t}l 0 "${payload}"`)).toMatch(/^\*2 -ERR a list needs a strong/);
    expect(client.call('EXISTS {t}a')).toBe(':0');
  });

  it('keeps its writes after an error that Redis has too', () => {
    const client = defaultNodes().at('n1', db);
    expect(client.call(scriptOf(['INCR k', 'SADD k m', 'NOSUCH', 'MULTI'], ['k']))).toMatch(/^\*4 :1 -WRONGTYPE/);
    expect(client.call('GET k')).toBe('$1 1');
  });

  it.each([
    ['RPUSH {t}l x', '-ERR RPUSH needs a strong'],
    ['FCALL f 0', '-ERR functions need'],
    ['MSETNX a 1 b 2', '-CROSSSLOT'],
    ['EVAL "return 1" 2 a b', '-CROSSSLOT'],
  ])('is aborted when %s is queued', (line, error) => {
    const client = defaultNodes().at('n1', db);
    expect(client.pipeline(['MULTI', 'INCR {t}a', line])).toContain(`+QUEUED ${error}`);
    expect(client.pipeline(['EXEC', 'EXISTS {t}a'])).toMatch(/^-EXECABORT .* :0$/);
  });
});

describe('a script', () => {
  it('is cached on the node of its client, until SCRIPT FLUSH', () => {
    const nodes = defaultNodes(4);
    const other = [...nodes.nodes.keys()].find(name => !nodes.ownersOf('k', 1).includes(name))!;
    const client = nodes.at(other, 1);
    const source = `"return redis.call('incr', KEYS[1])"`;
    const sha = plain(client.call(`SCRIPT LOAD ${source}`));
    expect(client.pipeline([`EVALSHA ${sha} 1 k`, 'SELECT 2', `EVALSHA ${sha} 1 k`])).toBe(':1 +OK :1');
    expect(client.pipeline(['SELECT 1', 'SCRIPT FLUSH', `EVALSHA ${sha} 1 k`])).toMatch(/^\+OK \+OK -NOSCRIPT/);
    expect(client.pipeline([`EVAL ${source} 1 k`, `SCRIPT EXISTS ${sha}`, `EVALSHA ${sha} 1 k`])).toBe(':2 *1 :1 :3');
  });

  it('is loaded and flushed on all nodes', () => {
    const nodes = defaultNodes(4);
    const sha = plain(nodes.at('n1', 0).call('SCRIPT LOAD "return 7"'));
    const replies = (): string[] => [...nodes.nodes.keys()].map(name => nodes.at(name, 1).call(`EVALSHA ${sha} 1 k`));
    expect(replies()).toEqual([':7', ':7', ':7', ':7']);
    nodes.at('n2', 2).call('SCRIPT FLUSH');
    expect(replies().filter(reply => !reply.startsWith('-NOSCRIPT'))).toEqual([]);
  });

  it('reads the keys that it has not declared at the quorum', () => {
    const nodes = defaultNodes();
    const [first, second] = nodes.ownersOf('{t}', 1) as [string, string];
    nodes.disconnect(first);
    nodes.at(second, 1).pipeline(['SET {t}pointer {t}target', 'SET {t}target found']);
    nodes.connect(first);
    nodes.lost = ({ bytes }) => bytes[0] === MessageType.syncOpen || bytes[0] === MessageType.hint;
    nodes.advance(200);
    expect(nodes.at(first, 1).call(`EVAL "return redis.call('get', redis.call('get', '{t}pointer'))" 0`)).toBe(
      '$5 found',
    );
  });

  it('ends although it derives a new key at each run', () => {
    const nodes = defaultNodes();
    nodes.onWallClock = () => void nodes.nowMs++;
    const script =
      "local t = redis.call('time') redis.call('set', '{t}' .. t[1] .. t[2], 1) return redis.call('incr', KEYS[1])";
    const client = nodes.at('n1', 1);
    expect(client.pipeline([`EVAL "${script}" 1 {t}n`, 'DBSIZE'])).toBe(':1 :2');
  });

  it('ends although each run stalls its node, and finds keys that it has not declared', () => {
    const nodes = defaultNodes();
    const { run } = TransactionRunner.prototype;
    const runs = vi.spyOn(TransactionRunner.prototype, 'run').mockImplementation(function (
      this: TransactionRunner,
      ...args
    ) {
      nodes.nowMs += 300;
      return run.apply(this, args);
    });
    const [first] = nodes.ownersOf('{t}', 1) as [string];
    expect(nodes.at(first, 1).call(scriptOf(['INCR {t}undeclared'], ['{t}']))).toBe('*1 :1');
    expect(runs).toHaveBeenCalledTimes(2);
  });

  it('runs on a node that has restarted without a disk while another is down', () => {
    const nodes = defaultNodes();
    nodes.crash('n2', 'n3');
    nodes.start('n2');
    nodes.connect('n2');
    nodes.advance(20_000);
    expect(nodes.at('n2', 0).call('APPEND k x')).toBe(':1');
  });
});

it('the records of a transaction reach a replica in one message', () => {
  const nodes = defaultNodes();
  const [first, , last] = nodes.ownersOf('{t}') as [string, string, string];
  const sizes: number[] = [];
  nodes.lost = ({ to, bytes }) => {
    if (to === last && bytes.includes('{t}')) sizes.push(bytes.length);
    return false;
  };
  const client = nodes.at(first, 0);
  client.pipeline(['SET {t}large 0', 'HSET {t}h f v']);
  sizes.length = 0;
  multi(client, `SET {t}large ${'x'.repeat(100_000)}`, `HSET {t}h ${pairs(500)}`);
  expect(sizes).toHaveLength(1);
  expect(nodes.at(last, 0).pipeline(['STRLEN {t}large', 'HLEN {t}h'])).toBe(':100000 :501');
});

it('a session reads what its script has written, on a node that has missed it', () => {
  const nodes = defaultNodes();
  const [, second] = nodes.ownersOf('{t}') as [string, string];
  const client = nodes.at(second, 0);
  client.pipeline(['SET {t}a old', 'SET {t}b old', 'HSET {t}h f old']);
  const writes: readonly number[] = [MessageType.replicate, MessageType.batchedWrites];
  nodes.lost = ({ to, bytes }) => to === second && writes.includes(bytes[0]!);
  client.call(scriptOf(['SET {t}a new', 'SET {t}b new', 'HSET {t}h f new'], ['{t}a', '{t}b']));
  expect(plain(client.pipeline(['GET {t}a', 'GET {t}b', 'HGET {t}h f']))).toBe('new new new');
});

it('a script reads what its session has written, although the first owner has missed it', () => {
  const nodes = defaultNodes();
  const [first, second] = nodes.ownersOf('{t}') as [string, string];
  const client = nodes.at(second, 0);
  client.pipeline(['SET {t}a old', 'SET {t}b old']);
  nodes.lost = ({ to, bytes }) => to === first && bytes[0] === MessageType.replicate;
  client.call('SET {t}b new');
  expect(plain(client.call(scriptOf(['GET {t}b'], ['{t}a', '{t}b'])))).toBe('new');
});
