import type { Redis } from 'ioredis';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { randomBelow } from '../../src/lib/random.ts';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import { Connection } from '../black-box/connection.ts';
import type { Args } from '../black-box/resp.ts';
import { Watchdog } from '../black-box/watchdog.ts';
import { hasRedis, RedisProcess } from '../commands/redis-process.ts';
import { SLOW } from '../support/long.ts';
import { DEADLINE_MS, until } from '../support/until.ts';
import { ON_DISK, PRESET, sharedCluster, startCluster } from './test-cluster.ts';

const DATABASES = ['0', '1', '7', '15'];
const KEYS = ['a', 'b', 'c'];
/** Selects a database, writes there, and reads in a third one. */
const SCRIPT = `redis.call('select', ARGV[1]) redis.pcall('rpush', ARGV[3], 'script')
  redis.call('select', ARGV[2]) return {redis.call('dbsize'), redis.pcall('move', ARGV[3], ARGV[1])}`;

/** Commands on few keys in few databases, with values on both sides of the limit for packed collections. */
function randomCommands(seed: number, count: number): readonly Args[] {
  const random = new SeededRandom(seed);
  const pick = <T>(from: readonly T[]): T => from[randomBelow(random, from.length)]!;
  const key = (): string => pick(KEYS);
  const db = (): string => (randomBelow(random, 30) === 0 ? pick(['16', '-1']) : pick(DATABASES));
  const elements = (): string[] => Array.from({ length: pick([1, 3, 1_500]) }, (_, i) => `${i}`);
  const kinds: readonly (() => Args)[] = [
    () => ['SELECT', db()],
    () => ['SELECT', db()],
    () => ['MOVE', key(), db()],
    () => ['MOVE', key(), db()],
    () => ['SWAPDB', db(), db()],
    () => ['COPY', key(), key(), 'DB', db(), ...pick([[], ['REPLACE']])],
    () => ['EVAL', SCRIPT, '0', pick(DATABASES), pick(DATABASES), key()],
    () => ['SET', key(), 'v'.repeat(pick([1, 70_000])), ...pick([[], ['PXAT', '9000000000000']])],
    () => ['SETRANGE', key(), '0', `${randomBelow(random, 100)}`],
    () => ['RPUSH', key(), ...elements()],
    () => ['ZADD', key(), ...elements().flatMap(member => [member, member])],
    () => ['DEL', key()],
    () => pick([['DBSIZE'], ['DBSIZE'], ['FLUSHDB'], pick([['FLUSHALL'], ['DBSIZE'], ['DBSIZE']])]),
  ];
  const one = (): Args => pick(kinds)();
  return Array.from({ length: count }, () =>
    randomBelow(random, 6) === 0 ? [['MULTI'], one(), one(), one(), pick([['EXEC'], ['EXEC'], ['DISCARD']])] : [one()],
  ).flat();
}

const READ_ALL: readonly Args[] = DATABASES.flatMap(db => [
  ['SELECT', db],
  ['DBSIZE'],
  ...KEYS.flatMap(key => [
    ['GET', key],
    ['LRANGE', key, '0', '-1'],
    ['ZRANGE', key, '0', '-1'],
    ['PEXPIRETIME', key],
  ]),
]);

describe('A strong keyspace with sixteen databases', () => {
  const watchdog = new Watchdog(DEADLINE_MS);
  const connections: Connection[] = [];
  // One of the four has no voter.
  const cluster = sharedCluster(4, [PRESET, ON_DISK]);
  let client: Redis;

  function connect(address: number | string): Connection {
    const options = typeof address === 'string' ? { path: address } : { port: address, host: '127.0.0.1' };
    connections.push(new Connection(`${address}`, options, watchdog));
    return connections.at(-1)!;
  }

  const connectTo = (node: number): Connection => connect(cluster.nodes[node]!.port);
  const run = async (on: Connection, ...lines: readonly string[]): Promise<string> =>
    (await on.pipeline(lines.map(line => line.split(' ')))).join('').replaceAll('\r\n', ' ').trim();

  beforeAll(() => {
    client = cluster.client(0);
  });
  beforeEach(() => client.flushall());
  afterAll(() => {
    for (const connection of connections) connection.close();
  });

  it('runs the commands of a node inside a transaction, and counts receivers on other nodes', async () => {
    await run(connectTo(0), 'SUBSCRIBE news');
    const commands = ['SET k v', 'CONFIG GET port', 'PUBSUB NUMSUB news', 'PUBLISH news hello', 'GET k'];
    for (const [node, { port }] of cluster.nodes.entries())
      expect(await run(connectTo(node), 'MULTI', ...commands, 'EXEC', 'PUBLISH news hello')).toMatch(
        new RegExp(`\\*5 \\+OK .* port .* ${port} .* news :1 :1 \\$1 v :1$`),
      );
  });

  it('answers OBJECT IDLETIME through every node, also in a transaction', async () => {
    for (const node of cluster.nodes.keys())
      expect(await run(connectTo(node), 'SET k v', 'OBJECT IDLETIME k', 'MULTI', 'OBJECT IDLETIME no', 'EXEC')).toMatch(
        /^\+OK :\d+ \+OK \+QUEUED \*1 \$-1$/,
      );
  });

  it.skipIf(!hasRedis())(
    'replies as Redis does, to pipelines and to single commands, through every node',
    SLOW,
    async () => {
      const redis = await RedisProcess.start();
      onTestFinished(() => redis.stop());
      for (const node of cluster.nodes.keys()) {
        const [ours, theirs] = [connectTo(node), connect(redis.socketPath)];
        const commands = [...randomCommands(node + 1, 60), ...READ_ALL];
        const expected = await theirs.pipeline(commands);
        const pipelined = node === 0 ? [] : await ours.pipeline(commands);
        for (const [i, command] of commands.entries()) {
          const reply = pipelined[i] ?? (await ours.call(...command));
          expect(reply, `${i}: ${command.slice(0, 6).join(' ').slice(0, 80)}`).toBe(expected[i]);
        }
      }
    },
  );

  it('keeps the selected database when a transaction with SELECT does not run', async () => {
    const watcher = connectTo(1);
    await run(watcher, 'SELECT 5', 'WATCH k', 'SELECT 6', 'SET here 6');
    await run(connectTo(2), 'SELECT 5', 'SET k changed');
    expect(await run(watcher, 'MULTI', 'SELECT 7', 'EXEC', 'GET here')).toBe('+OK +QUEUED *-1 $1 6');
  });

  it('aborts a transaction only for the watched key of the watched database, or for SWAPDB', async () => {
    const [watcher, writer] = [connectTo(1), connectTo(3)];
    await run(watcher, 'SELECT 5', 'WATCH k');
    await run(writer, 'SELECT 6', 'SET k other');
    expect(await run(watcher, 'MULTI', 'PING', 'EXEC', 'WATCH k')).toBe('+OK +QUEUED *1 +PONG +OK');
    await run(writer, 'SWAPDB 5 6', 'SWAPDB 5 6');
    expect(await run(watcher, 'MULTI', 'PING', 'EXEC')).toBe('+OK +QUEUED *-1');
  });

  it.each(['SWAPDB 4 5', 'MOVE q 5', 'COPY q q DB 5'])('serves a blocked client after %s', async command => {
    const [worker, bystander] = [connectTo(3), connectTo(3)];
    const popped = run(worker, 'SELECT 5', 'BLPOP q 0');
    void bystander.send([
      ['SELECT', '6'],
      ['BLPOP', 'q', '0'],
    ]);
    const observer = cluster.client(3);
    const untilBlocked = (count: number) =>
      until(`${count} are blocked`, async () =>
        (await observer.info('clients')).includes(`blocked_clients:${count}\r`),
      );
    await untilBlocked(2);
    await run(connectTo(0), 'SELECT 4', 'RPUSH q job', command);
    expect(await popped).toBe('+OK *2 $1 q $3 job');
    await untilBlocked(1);
    await bystander.leave('reset');
    await untilBlocked(0);
  });

  it('publishes keyspace events with the number of the database', async () => {
    await client.config('SET', 'notify-keyspace-events', 'EAn');
    const subscriber = cluster.client(0);
    const channels: string[] = [];
    subscriber.on('pmessage', (_, channel) => channels.push(channel.slice('__keyevent@'.length)));
    await subscriber.psubscribe('__keyevent@*');
    await run(connectTo(0), 'SELECT 4', 'SADD s 1', 'MOVE s 9', 'SELECT 9', 'COPY s s DB 2', 'PEXPIRE s 1');
    await until('the key has expired', () => channels.length >= 9);
    expect(channels.join(' ')).toBe(
      '4__:new 4__:sadd 9__:new 4__:move_from 9__:move_to 2__:new 2__:copy_to 9__:expire 9__:expired',
    );
    await client.config('SET', 'notify-keyspace-events', '');
  });

  it.each([
    ['SET k changed', '*1\r\n$1\r\nk\r\n'],
    ['SWAPDB 8 9', '_\r\n'],
  ])('invalidates a tracked key after %s', SLOW, async (command, keys) => {
    for (const node of cluster.nodes.keys()) {
      // Every voter has then applied the earlier writes, and reported them.
      for (const each of cluster.nodes.keys()) await run(connectTo(each), 'GET k');
      const cache = connectTo(node);
      await run(cache, 'HELLO 3', 'SELECT 8', 'CLIENT TRACKING ON', 'GET k');
      // Pushes must not be mistaken for replies, so nothing is sent from here on.
      const pushed = new Promise(resolve => {
        cache.onMessage = resolve;
      });
      await run(connectTo(0), 'SELECT 8', command);
      expect(await pushed).toBe(`>2\r\n$10\r\ninvalidate\r\n${keys}`);
      cache.close();
    }
  });

  it('invalidates a key in RESP2 for a subscriber that redirects to itself', async () => {
    const cache = connectTo(1);
    const id = (await run(cache, 'CLIENT ID')).slice(1);
    await run(cache, `CLIENT TRACKING ON REDIRECT ${id} BCAST PREFIX cached:`, 'SUBSCRIBE __redis__:invalidate');
    const pushed = new Promise(resolve => {
      // This node may apply the flush before each test only now, and then invalidates everything.
      cache.onMessage = message => message.endsWith('$-1\r\n') || resolve(message);
    });
    await run(connectTo(0), 'SET cached:k v');
    expect(await pushed).toContain('__redis__:invalidate\r\n*1\r\n$8\r\ncached:k');
    cache.close();
  });

  it('checks the permission for every database that a command, transaction or script uses', async () => {
    const user = connectTo(0);
    await run(user, 'ACL SETUSER u on >p ~* +@all db=4,5', 'AUTH u p', 'SELECT 4', 'SET k v');
    for (const line of ['MOVE k 6', 'COPY k k DB 6', 'SWAPDB 4 6', 'SWAPDB 6 4', 'FLUSHALL'])
      expect(await run(user, line), line).toMatch(/^-NOPERM/);
    for (const call of ["'select',6", "'move','k',6", "'flushall'"])
      expect(await run(user, `EVAL redis.call(${call}) 0`), call).toMatch(/^-(NOPERM|ERR).*database/);
    expect(await run(user, 'MULTI', 'SELECT 6', 'EXEC')).toMatch(/NOPERM.*EXECABORT/);
    expect(await run(user, 'MULTI', 'MOVE k 5', 'SELECT 5', 'GET k', 'EXEC')).toMatch(/\*3 :1 \+OK \$1 v$/);
  });

  it('has one memory limit and one script cache', async () => {
    const connection = connectTo(0);
    const sha = await cluster.client(1, 9).script('LOAD', 'return 1');
    expect(await run(connection, 'SELECT 2', `EVALSHA ${sha} 0`)).toBe('+OK :1');
    for (const node of cluster.nodes.keys()) await run(connectTo(node), 'CONFIG SET maxmemory 1mb');
    const set = `SET k ${'v'.repeat(600_000)}`;
    expect(await run(connection, set)).toBe('+OK');
    expect(await run(connection, 'SELECT 3', set)).toMatch(/^\+OK -OOM/);
    for (const node of cluster.nodes.keys()) await run(connectTo(node), 'CONFIG SET maxmemory 0');
  });

  it('keeps every database through a crash of all nodes, and in a backup', SLOW, async () => {
    const writer = connectTo(0);
    await writer.pipeline(randomCommands(5, 200).filter(([name]) => !name!.startsWith('FLUSH')));
    await run(writer, 'SWAPDB 0 15', 'SWAPDB 1 15');
    const expected = await writer.pipeline(READ_ALL);
    await cluster.restart('SIGKILL');
    for (const node of cluster.nodes.keys()) expect(await connectTo(node).pipeline(READ_ALL)).toEqual(expected);

    const backups = await Promise.all(cluster.nodes.map(node => cluster.backUp('one', node)));
    const target = await startCluster(1, PRESET);
    await target.restore(...backups);
    expect(await connect(target.port).pipeline(READ_ALL)).toEqual(expected);
    expect((await target.client(0).info('keyspace')).match(/^db\d+/gm)).toEqual(DATABASES.map(db => `db${db}`));
  });
});
