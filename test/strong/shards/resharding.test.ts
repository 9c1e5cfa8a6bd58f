import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Durability } from '../../../src/engine-host/durability.ts';
import { hashTagOf, SLOT_COUNT, slotOf } from '../../../src/protocol/redis/slots.ts';
import { internalRequest } from '../../../src/strong/machine/requests/internal-request.ts';
import { commandOf } from '../../../src/strong/machine/shards/shard-commands.ts';
import { pairs, plain } from '../../records/crdt/crdt-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { MOVES, ShardedNodes, STAYS } from './sharded-nodes.ts';

const words = (count: number, of: (i: number) => string): string =>
  Array.from({ length: count }, (_, i) => of(i)).join(' ');

it('every slot has a hash tag', () => {
  const slots = Array.from({ length: SLOT_COUNT }, (_, slot) => slot);
  expect(slots.map(slot => slotOf(Buffer.from(`a${hashTagOf(slot)}`)))).toEqual(slots);
});

describe('Resharding', () => {
  it('sends a large key more slowly while the disks are behind, but does not stop', SLOW, () => {
    const backlog = vi.spyOn(Durability.prototype, 'hasBacklog', 'get');
    onTestFinished(() => backlog.mockRestore());
    const frozenTicks = (hasBacklog: boolean): number => {
      const nodes = new ShardedNodes({ durability: 'sync' }, 1);
      const { shards } = nodes.keyspaceOf('n1');
      backlog.mockReturnValue(hasBacklog);
      nodes.at('n1', 0).call(`SETRANGE ${MOVES} 5000000 x`);
      let ticks = 0;
      nodes.reshard(2, () => {
        if (shards.map.transfer?.first === 0) ticks++;
      });
      expect(nodes.at('n1', 0).call(`STRLEN ${MOVES}`)).toBe(':5000001');
      return ticks;
    };
    expect(frozenTicks(true)).toBeGreaterThan(frozenTicks(false) + 40);
  });

  it.for([
    [3, 3],
    [20_000, 1],
  ] as const)(
    'moves every type, with %i elements, there and back across restarts of %i nodes',
    SLOW,
    ([size, count]) => {
      const nodes = new ShardedNodes({ durability: 'sync' }, count);
      const writes = [
        `SET %string "${words(size * 20, String)}" EX 9000`,
        'SET %empty ""',
        `RPUSH %list ${words(size, String)}`,
        'EXPIRE %list 8000',
        `SADD %set ${words(size, i => `m${i}`)}`,
        `ZADD %zset ${words(size, i => `${i / 3} m${i}`)} -inf low`,
        `HSET %hash ${pairs(size)}`,
        `HSET %fields ${pairs(size)}`,
        'HEXPIRE %fields 7000 FIELDS 1 f1',
        `EVAL "for i = 1, ${size} do redis.call('xadd', KEYS[1], i, 'f', i) end" 1 %stream`,
        `JSON.SET %json $ [${'1.5,'.repeat(size)}0]`,
        `BF.INSERT %bloom CAPACITY ${size} ITEMS a b c d`,
        'XGROUP CREATE %stream g 0',
        'XREADGROUP GROUP g c COUNT 2 STREAMS %stream >',
      ];
      const keys = ['string', 'empty', 'list', 'set', 'zset', 'hash', 'fields', 'stream', 'json', 'bloom'];
      const run = (lines: readonly string[]): readonly string[] => {
        const client = nodes.at('n1', 5);
        return lines.map(line => client.call(line.replaceAll('%', MOVES)));
      };
      const read = () => run(['DBSIZE', ...keys.flatMap(key => [`DUMP %${key}`, `PEXPIRETIME %${key}`])]);
      expect(run(writes).filter(reply => reply.startsWith('-'))).toEqual([]);
      const before = read();
      for (const shards of [3, 1]) {
        nodes.reshard(shards);
        nodes.restartAll();
        expect(read().map((reply, i) => reply === before[i])).not.toContain(false);
        expect(nodes.recordCount(0)).toBe(count * keys.length);
      }
    },
  );

  it('runs each command of a pipeline once and in order, and counts each key once', SLOW, () => {
    const nodes = new ShardedNodes({}, 4);
    const keys = words(40, i => `k${i}`);
    const client = nodes.client('n4', `MSET ${words(40, i => `k${i} 0`)}`);
    const counter = nodes.client('n2');
    nodes.areSlow = true;
    const expected: string[] = [];
    let n = 0;
    const step = (): void => {
      for (const each of [client, counter]) each.session.resume();
      if (!counter.session.isWaiting) counter.send('DBSIZE');
      const lines = [`MSET ${words(40, i => `k${i} ${n}`)}`, `INCR k${n % 40}`, `MGET ${keys}`];
      while (expected.length < 3 * (n + 1) && client.send(lines[expected.length % 3]!))
        expected.push(['+OK', `:${n + 1}`, words(40, i => String(n + Number(i === n % 40)))][expected.length % 3]!);
      n = Math.floor(expected.length / 3);
    };
    for (const shards of [3, 2]) nodes.reshard(shards, step);
    nodes.advanceUntil(() => !client.session.isWaiting);
    expect(n).toBeGreaterThan(100);
    expect(plain(client.received())).toBe(expected.join(' '));
    expect(new Set(counter.received().split(' '))).toEqual(new Set([':40']));
  });

  it('keeps clients blocked, in their order, except on keys of several slots', SLOW, () => {
    const nodes = new ShardedNodes();
    const clients = [`BLPOP ${MOVES} 0`, `BLPOP ${MOVES} 0`, `BLPOP ${MOVES} ${STAYS} 0`].map((line, i) => {
      nodes.advance(100);
      return nodes.client(`n${3 - i}`, line);
    });
    nodes.reshard(2);
    nodes.client('n1', `RPUSH ${MOVES} a`);
    nodes.advance(200);
    expect(clients.map(client => plain(client.received()))).toEqual([
      `${MOVES} a`,
      '',
      expect.stringMatching(/^-CROSSSLOT/),
    ]);
  });

  it('moves an unconfirmed pop with its slot, even after SWAPDB', SLOW, () => {
    const nodes = new ShardedNodes({ redeliveryWindowMs: 10_000 });
    nodes.client('n3', `RPUSH ${MOVES} job`, `BLPOP ${MOVES} 0`);
    nodes.advance(200);
    const client = nodes.client('n1', 'SWAPDB 0 2', 'SELECT 2');
    nodes.reshard(2);
    expect(client.call(`LLEN ${MOVES}`)).toBe(':0');
    nodes.stop('n3');
    nodes.advance(25_000);
    expect(plain(client.call(`LRANGE ${MOVES} 0 -1`))).toBe('job');
  });

  it('aborts a transaction whose watched key was created and deleted before it moved', SLOW, () => {
    const nodes = new ShardedNodes();
    const client = nodes.client('n1', `WATCH ${MOVES}`, 'MULTI', `SET ${MOVES} mine`);
    nodes.client('n2', `SET ${MOVES} theirs`, `DEL ${MOVES}`);
    nodes.reshard(2);
    expect(client.call('EXEC')).toBe('*-1');
  });

  it('fails no request that waits behind a slow one of its connection', () => {
    const nodes = new ShardedNodes({}, 1);
    const source = { isCongested: true };
    const replies: string[] = [];
    const increment = internalRequest('write', 0, commandOf('incr', MOVES), reply => replies.push(String(reply)));
    const queue = nodes.keyspaceOf('n1').commands.openQueue(source);
    queue.submit({ ...increment });
    nodes.reshard(2);
    queue.submit({ ...increment });
    nodes.advance(10_000);
    source.isCongested = false;
    nodes.advance(200);
    expect(replies).toEqual([':1\r\n', ':2\r\n']);
  });

  it('reports each expiry once', SLOW, () => {
    const nodes = new ShardedNodes();
    for (const name of nodes.nodes.keys()) nodes.client(name, 'CONFIG SET notify-keyspace-events Ex');
    const subscriber = nodes.client('n1', 'SUBSCRIBE __keyevent@0__:expired');
    nodes.client('n1', `EVAL "for i = 1, 500 do redis.call('set', KEYS[1] .. i, 1, 'px', 10 * i) end" 1 ${MOVES}`);
    nodes.areSlow = true;
    nodes.reshard(2);
    nodes.advance(5_000);
    expect(subscriber.received().match(/message/g)).toHaveLength(500);
  });
});
