import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { Cluster } from 'ioredis';
import { describe, expect, it } from 'vitest';
import { hasRedisCli, REDIS_CLI } from '../commands/redis-process.ts';
import { SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';
import { sharedCluster } from './test-cluster.ts';

describe('three nodes on one machine', () => {
  const cluster = sharedCluster(3);
  const cli = (index: number, ...args: string[]): string =>
    execFileSync(REDIS_CLI, ['-p', String(cluster.nodes[index]!.port), ...args], { encoding: 'utf8' }).trim();
  it.each([0, 1])('a key set at one node is read at every other, in keyspace %i', async db => {
    expect(await cluster.client(0, db).set('k', `v${db}`)).toBe('OK');
    for (const index of [0, 1, 2]) expect(await cluster.client(index, db).get('k')).toBe(`v${db}`);
  });

  it('keyspaces are isolated from each other', async () => {
    await cluster.client(0, 0).set('apart', 'zero');
    expect(await cluster.client(1, 1).get('apart')).toBeNull();
  });

  it('keys and values are bytes, not text', async () => {
    const keys = [
      Buffer.from([0x66, 0xff]),
      Buffer.from([0x66, 0xfe]),
      Buffer.from('__proto__'),
      Buffer.from('\r\n\0 '),
    ];
    const writer = cluster.client(0, 1);
    for (const [i, key] of keys.entries()) await writer.set(key, Buffer.from([i, 0, 13, 10, 255]));
    const reader = cluster.client(2, 1);
    for (const [i, key] of keys.entries())
      expect(await reader.getBuffer(key)).toEqual(Buffer.from([i, 0, 13, 10, 255]));
    expect(await reader.exists(...keys)).toBe(keys.length);
  });

  it('a pipeline of collection commands continues in order after backpressure has stopped it', SLOW, async () => {
    const client = cluster.client(0, 1);
    const members = Array.from({ length: 1100 }, (_, i) => i);
    await client.sadd('few', 7);
    const pipeline = client.pipeline().smismember('few', members).ping().smismember('absent', members).scard('few');
    expect(await pipeline.exec()).toEqual(
      [members.map(member => Number(member === 7)), 'PONG', members.map(() => 0), 1].map(reply => [null, reply]),
    );
  });

  it('a burst of medium values arrives intact beside a large one', SLOW, async () => {
    const sizes = [4 << 20, ...Array.from({ length: 600 }, (_, i) => 16_384 + 7 * i)];
    // With long keys, the size limit of a write to the bus often falls between a key and its value.
    const values = new Map(sizes.map((bytes, i) => [`{burst}${i}`.padEnd(3_900), Buffer.alloc(bytes, `<${i}>`)]));
    await cluster.client(0).mset(values);
    for (const index of [1, 2]) {
      const client = cluster.client(index);
      await until('all values have arrived', async () => (await client.exists(...values.keys())) === values.size);
      const found = await client.mgetBuffer(...values.keys());
      expect([...values].filter(([, value], i) => !value.equals(found[i]!)).map(([key]) => key.trim())).toEqual([]);
    }
  });

  it('a value of a megabyte arrives whole at every node', async () => {
    const value = Buffer.alloc(1024 * 1024, 'x');
    value.writeUInt32BE(0xdeadbeef, 777_777);
    await cluster.client(0, 1).set('large', value);
    for (const index of [1, 2]) expect((await cluster.client(index, 1).getBuffer('large'))?.equals(value)).toBe(true);
  });

  it('a key deleted at one node is gone at every other', async () => {
    await cluster.client(0, 1).set('gone', '1');
    expect(await cluster.client(1, 1).del('gone')).toBe(1);
    for (const index of [0, 1, 2]) expect(await cluster.client(index, 1).get('gone')).toBeNull();
    expect(await cluster.client(2, 1).del('gone')).toBe(0);
  });

  it('multi-key commands cross slots', async () => {
    const client = cluster.client(1, 1);
    const pairs = Array.from({ length: 50 }, (_, i) => [`multi:${i}`, String(i)] as const);
    expect(await client.mset(...pairs.flat())).toBe('OK');
    expect(await cluster.client(2, 1).mget(...pairs.map(([key]) => key))).toEqual(pairs.map(([, value]) => value));
  });

  it('a pipeline is answered in its order, whatever the keys', SLOW, async () => {
    const pipeline = cluster.client(0, 1).pipeline();
    for (let i = 0; i < 300; i++)
      pipeline
        .set(`p:${i % 7}`, String(i))
        .get(`p:${i % 7}`)
        .ping(String(i));
    const replies = (await pipeline.exec())!.map(([error, reply]) => error ?? reply);
    expect(replies).toEqual(Array.from({ length: 300 }, (_, i) => ['OK', String(i), String(i)]).flat());
  });

  it('COTERIE EXPLAIN shows what each replica holds of a key', async () => {
    await cluster.client(0, 1).set('explained', '12345');
    await until('all three replicas hold it, not only the two that acknowledged', async () => {
      const reply = JSON.stringify(await cluster.client(1, 1).call('COTERIE', 'EXPLAIN', 'explained'));
      return ['n1', 'n2', 'n3'].every(name => reply.includes(`"node","${name}","status","value"`));
    });
  });

  it('every node’s subscribers get what is published on another, in its order, also short messages after long ones', async () => {
    const got = [0, 1, 2].map(index => {
      const messages: string[] = [];
      const client = cluster.client(index).on('message', (_, message: string) => messages.push(message.slice(0, 9)));
      return { client, messages };
    });
    await Promise.all(got.map(({ client }) => client.subscribe('news')));
    const publisher = cluster.client(0);
    const expected = Array.from({ length: 60 }, (_, i) => `message${String(i).padStart(2, '0')}`);
    await Promise.all(
      expected.map((text, i) => publisher.publish('news', i % 20 === 0 ? text.padEnd(1_000_000, '.') : text)),
    );
    await until('all have arrived', () => got.every(({ messages }) => messages.length >= expected.length));
    for (const { messages } of got) expect(messages).toEqual(expected);
  });

  it('every node shows the subscribers and the clients of all, which any node can kill', async () => {
    const [first, second, third] = [0, 1, 2].map(index => cluster.client(index, 3));
    await Promise.all([second!.subscribe('rooms'), third!.subscribe('rooms')]);
    expect(await first!.pubsub('NUMSUB', 'rooms')).toEqual(['rooms', 2]);
    const worker = cluster.client(1, 3);
    await worker.client('SETNAME', 'bull:jobs');
    const id = await worker.client('ID');
    const waiting = worker.blpop('jobs', 0);
    const lineOf = async () =>
      String(await first!.client('LIST'))
        .split('\n')
        .find(line => line.includes('name=bull:jobs'));
    await until('it is marked as blocked', async () => (await lineOf())?.includes(' flags=b ') === true);
    expect(await lineOf()).toContain(`id=${id} addr=127.0.0.1:`);
    expect(await lineOf()).toContain(` laddr=127.0.0.1:${cluster.nodes[1]!.port} `);
    expect(await first!.client('UNBLOCK', id)).toBe(1);
    expect(await waiting).toBeNull();
    const closed = once(worker, 'close');
    expect(await first!.client('KILL', 'ID', id)).toBe(1);
    await closed;
  });

  it.runIf(hasRedisCli())('redis-cli sees the subscribers and clients of other nodes', async () => {
    const subscriber = cluster.client(0);
    await subscriber.client('SETNAME', 'far-away');
    await subscriber.subscribe('seen');
    await subscriber.psubscribe('seen*');
    expect(cli(2, 'PUBSUB', 'NUMSUB', 'seen')).toBe('seen\n1');
    expect(cli(2, 'PUBSUB', 'CHANNELS', 'see?')).toBe('seen');
    expect(cli(2, 'PUBSUB', 'NUMPAT')).toBe('1');
    expect(cli(2, 'CLIENT', 'LIST', 'TYPE', 'pubsub')).toContain(' name=far-away ');
  });

  it('ioredis.Cluster finds every node and works', async () => {
    const client = new Cluster([{ host: '127.0.0.1', port: cluster.port }], {
      redisOptions: { maxRetriesPerRequest: 2 },
    });
    const keys = Array.from({ length: 200 }, (_, i) => `cluster:${i}`);
    await Promise.all(keys.map((key, i) => client.set(key, String(i))));
    expect(client.nodes('all')).toHaveLength(3);
    expect(await Promise.all(keys.map(key => client.get(key)))).toEqual(keys.map((_, i) => String(i)));
    const throughPlain = cluster.client(2, 0);
    expect(await Promise.all(keys.map(key => throughPlain.get(key)))).toEqual(keys.map((_, i) => String(i)));
    client.disconnect();
  });

  it.runIf(hasRedisCli())('redis-cli works, with -c and with -n', () => {
    expect(cli(0, '-c', 'SET', 'cli', 'one')).toBe('OK');
    expect(cli(1, '-c', 'GET', 'cli')).toBe('one');
    expect(cli(0, '-n', '1', 'SET', 'cli', 'two')).toBe('OK');
    expect(cli(2, '-n', '1', 'GET', 'cli')).toBe('two');
    expect(cli(2, '-3', '-n', '1', 'GET', 'cli')).toBe('two');
  });
});
