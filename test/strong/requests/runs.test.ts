import * as fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import { ReplyWriter } from '../../../src/protocol/resp/reply-writer.ts';
import { VoterRouter } from '../../../src/strong/shard/requests/voter-router.ts';
import { LinkedNodes } from '../../node/linked-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { MOVES, ShardedNodes, STAYS } from '../shards/sharded-nodes.ts';
import { groupSeenBy } from '../strong-nodes.ts';

function cluster(...options: ConstructorParameters<typeof ShardedNodes>): ShardedNodes {
  const nodes = new ShardedNodes(...options);
  nodes.defersSoon = true;
  return nodes;
}

/** @returns a function that gives the number of commands in each request of each batch so far. */
function watchBatches(kind: 'read' | 'write'): () => number[][] {
  const { mock } = vi.spyOn(VoterRouter.prototype, kind);
  return () => mock.calls.map(([requests]) => requests.map(({ commands }) => commands.length));
}

const times = (count: number, line: string): string[] => new Array(count).fill(line);
const integers = (from: number, to: number): string =>
  Array.from({ length: to - from + 1 }, (_, i) => `:${from + i}`).join(' ');

const KEY = fc.constantFrom(`${MOVES}a`, `${MOVES}b`, `${STAYS}c`);
const ON_KEYS = fc.constantFrom(
  ...['GET #', 'SET # 1', 'SET # x', 'INCR #', 'DEL #', 'RPUSH # e', 'LPOP #', 'LRANGE # 0 -1', 'HSET # f v'],
  ...['HGETALL #', `MGET # ${STAYS}c`, `MSET # 2 ${STAYS}c 3`, `RENAME # ${MOVES}b`],
);
const BETWEEN_RUNS = fc.constantFrom(
  ...['PING', 'GET', 'NOSUCH', 'SELECT 0', 'SELECT 1', 'CLIENT REPLY SKIP', 'WATCH #', 'MULTI;INCR #;EXEC'],
);
const INCR_SCRIPT = `EVAL "return redis.call('incr', KEYS[1])" 1`;
const SCRIPTS = fc
  .array(
    fc.constantFrom(
      ...[`${INCR_SCRIPT} #`, `${INCR_SCRIPT} ${MOVES}b`, `EVAL_RO "return redis.call('exists', KEYS[1])" 1 #`],
      ...[`EVAL "return redis.call('del', '${STAYS}c')" 1 #`, `EVAL "redis.call('select', 2)" 0`, 'EVALSHA none 1 #'],
    ),
    { minLength: 1, maxLength: 4 },
  )
  .map(lines => lines.join(';'));
const QUEUED = fc.oneof(
  { weight: 8, arbitrary: ON_KEYS },
  fc.constantFrom('PING', 'GET', 'MULTI', 'DISCARD', 'SELECT 1', 'PUBLISH c m', `${INCR_SCRIPT} #`, `INCR ${STAYS}n`),
);
const TRANSACTIONS = fc
  .array(fc.array(QUEUED, { maxLength: 3 }), { minLength: 2, maxLength: 5 })
  .map(all => all.flatMap(lines => ['MULTI', ...lines, 'EXEC']).join(';'));
const PIPELINE = fc
  .array(fc.tuple(fc.oneof({ weight: 5, arbitrary: ON_KEYS }, BETWEEN_RUNS, SCRIPTS, TRANSACTIONS), KEY), {
    maxLength: 60,
    size: 'max',
  })
  .map(calls => calls.flatMap(([lines, key]) => lines.replaceAll('#', key).split(';')));

/** Compares pipelines with the same commands sent one at a time. */
async function compareWithSingleCommands(nodes: ShardedNodes, name: string): Promise<void> {
  const outcomeOf = (pipelines: readonly (readonly string[])[]) => {
    const operator = nodes.client(name, 'FLUSHALL', 'CONFIG RESETSTAT');
    const client = nodes.client(name);
    const replies = pipelines.map(lines => client.pipeline(lines)).filter(Boolean);
    const info = operator.call('INFO commandstats errorstats stats');
    const counts = info.match(/\w+:(?:calls|count)=\d+|_calls=\d+|keyspace_(?:hits|misses):\d+/g);
    return { replies: replies.join(' ').split(/\s+/), counts };
  };
  await fc.assert(
    fc.property(PIPELINE, lines => void expect(outcomeOf([lines])).toEqual(outcomeOf(lines.map(line => [line])))),
    { numRuns: 15, endOnFailure: true },
  );
}

describe('A pipeline has the replies and statistics of its commands sent one at a time', () => {
  it('on a voter, and on a node that forwards them', async () => {
    const nodes = cluster({}, 4);
    const [voters, others] = [true, false].map(isVoter =>
      [...nodes.nodes.keys()].filter(name => nodes.keyspaceOf(name).group.isVoter === isVoter),
    );
    await compareWithSingleCommands(nodes, voters![0]!);
    await compareWithSingleCommands(nodes, others![0]!);
    nodes.advance(2_000);
    expect(new Set(voters!.map(name => nodes.keyspaceOf(name).group.machine.replica.header.digest)).size).toBe(1);
  });

  it('with shards', SLOW, () => compareWithSingleCommands(cluster({ shards: 2 }, 1), 'n1'));

  it('unless the errors in a run go unnoticed', async () => {
    plant(ReplyWriter.prototype, 'isErrorAt', { value: () => false });
    await expect(compareWithSingleCommands(cluster({}, 1), 'n1')).rejects.toThrow('Property failed');
  });
});

describe('The commands of one socket read', () => {
  it('are one request, except that reads before the first write stay out of the log', () => {
    const client = cluster().client('n1');
    const [reads, writes] = [watchBatches('read'), watchBatches('write')];
    expect(client.pipeline(['EXISTS k', 'EXISTS k', 'INCR k', 'EXISTS k', 'INCR k'])).toBe(':0 :0 :1 :1 :2');
    expect([reads(), writes()]).toEqual([[[2]], [[3]]]);
  });

  it('are refused one by one when memory is full', () => {
    const client = cluster({ maxMemoryBytes: 1 << 20 }).client('n1', 'SET a 1', 'SET b 2');
    client.call(`EVAL "redis.call('set', 'ballast', string.rep('x', 2e6))" 0`);
    expect(client.pipeline(['DEL a', 'SET c 3', 'GET b', 'INCR b'])).toMatch(/^:1 -OOM [^$]* \$1 2 -OOM [^$]*$/);
  });

  it.for([
    { lines: ['MULTI', 'SET k v', 'EXEC'], isDelayed: true },
    { lines: [`ECHO ${'x'.repeat(20_000)}`, 'SET k v'], isDelayed: false },
    { lines: ['PING', 'BLPOP l 0'], isDelayed: false },
  ])('delay short immediate replies until that of $lines.1 follows: $isDelayed', ({ lines, isDelayed }) => {
    const nodes = cluster();
    const client = nodes.client('n1', 'SET k v');
    client.session.received(1);
    client.sendTogether(lines);
    expect(client.session.holdsOutput).toBe(isDelayed);
    nodes.advance(200);
    // A later request delays none of them.
    client.session.received(1);
    client.sendTogether(['SET k v']);
    expect(client.session.holdsOutput).toBe(false);
  });

  it('run once each on all replicas if their entry ends in between', () => {
    const nodes = cluster();
    const client = nodes.client('n1', `SETRANGE large ${8 << 20} x`);
    const writes = watchBatches('write');
    // The entry is charged for the reply that the string would give.
    const replies = client.pipeline(times(12, 'INCR n').flatMap(line => [line, 'HGETALL large']));
    expect(replies.replaceAll(/ -WRONGTYPE [a-zA-Z ]*value/g, '')).toBe(integers(1, 12));
    expect(writes()).toEqual([[24], new Array(8).fill(1)]);
    expect(nodes.replies(0, 'GET n')).toEqual(['12']);
  });

  it('pick the same random members on all replicas, although only one runs the reads', () => {
    const nodes = cluster();
    const client = nodes.client('n1', `SADD s ${integers(1, 40)}`);
    client.pipeline(times(10, 'SPOP s').flatMap(line => [line, 'SRANDMEMBER s 3']));
    expect(nodes.sortedReplies(0, 'SMEMBERS s')).toHaveLength(1);
  });

  it('keep their order while their slots move', SLOW, () => {
    const nodes = cluster();
    const clients = ['n1', 'n2', 'n3'].map(name => nodes.client(name));
    let rounds = 0;
    nodes.areSlow = true;
    nodes.reshard(3, () => {
      if (rounds === 200) return;
      rounds++;
      for (const [i, client] of clients.entries())
        expect(client.sendTogether([MOVES, STAYS, MOVES, STAYS].map(tag => `INCR ${tag}${i}`))).toBe(4);
    });
    nodes.advance(2_000);
    for (const client of clients) expect(client.received()).toBe(integers(1, 2 * rounds).replaceAll(/\S+/g, '$& $&'));
  });

  it('each get an error without a majority, while READONLY reads before a write succeed', () => {
    const nodes = new LinkedNodes({ clusterEnabled: false });
    const name = groupSeenBy(nodes, 'n1').leader === 'n1' ? 'n2' : 'n1';
    const client = nodes.client(name, 'SELECT 3', 'SET k 1', 'READONLY');
    nodes.disconnect(name);
    const replies = client.pipeline(['EXISTS k', 'EXISTS k', 'INCR k', 'EXISTS k', 'INCR k']);
    expect(replies.match(/:1|-UNAVAILABLE/g)).toEqual([':1', ':1', ...times(3, '-UNAVAILABLE')]);
  });

  it('are served while the disk refuses writes, except for a read that needs the log', () => {
    const nodes = cluster({}, 1);
    const client = nodes.client('n1', `RPUSH long ${integers(1, 12_000)}`);
    vi.spyOn(nodes.keyspaceOf('n1').group, 'isStuckOnDisk', 'get').mockReturnValue(true);
    const replies = client.pipeline(['EXISTS long', 'LRANGE long 0 -1', 'PING', 'EXISTS long']);
    expect(replies).toMatch(/^:1 -UNAVAILABLE the disk refuses writes[^+]* \+PONG :1$/);
  });

  it('each have an entry in SLOWLOG', () => {
    const client = cluster({}, 1).client('n1', 'CONFIG SET slowlog-log-slower-than 0');
    client.pipeline(['INCR first', 'GET second', 'INCR third']);
    expect(client.call('SLOWLOG GET').match(/first|second|third/g)).toEqual(['third', 'second', 'first']);
  });
});

describe('The scripts of one socket read', () => {
  it('are one request', () => {
    const client = cluster().client('n1');
    const writes = watchBatches('write');
    expect(client.pipeline([...times(3, `${INCR_SCRIPT} k`), 'INCR k'])).toBe(integers(1, 4));
    expect(writes()).toEqual([[3, 1]]);
  });

  it('each have their own step limit, and run once if their entry ends in between', SLOW, () => {
    const nodes = cluster({ scriptSteps: 15_000_000 });
    const writes = watchBatches('write');
    const long = `EVAL "for i = 1, 3e6 do end return redis.call('incr', KEYS[1])" 1 k`;
    expect(nodes.client('n1').pipeline(times(9, long))).toBe(integers(1, 9));
    expect(writes().length).toBeGreaterThan(1);
    expect(nodes.replies(0, 'GET k')).toEqual(['9']);
  });

  it('each find the memory as the one before has left it', () => {
    const fill = `EVAL "redis.call('set', KEYS[1], string.rep('x', 2e6))" 1 ballast`;
    const free = `EVAL "return redis.call('del', KEYS[1])" 1 ballast`;
    const client = cluster({ maxMemoryBytes: 1 << 20 }).client('n1');
    expect(client.pipeline([fill, `${INCR_SCRIPT} k`, free, `${INCR_SCRIPT} k`])).toMatch(/^\$-1 -OOM .* :1 :1$/);
  });
});

describe('The transactions of one socket read', () => {
  const each = (...lines: readonly string[]): string[] => lines.flatMap(line => ['MULTI', ...line.split(';'), 'EXEC']);
  const counts = (to: number): string => integers(1, to).replaceAll(':', '+OK +QUEUED *1 :');

  it('share an entry', () => {
    const client = cluster().client('n1');
    const writes = watchBatches('write');
    expect(client.pipeline(each(...times(3, 'INCR k')))).toBe(counts(3));
    expect(writes()).toEqual([[1, 1, 1]]);
  });

  it('have all their replies wherever the read ends', () => {
    const client = cluster({}, 1).client('n1');
    for (let end = 1; end < 9; end++) {
      const lines = each(...times(3, `INCR k${end}`));
      expect(`${client.pipeline(lines.slice(0, end))} ${client.pipeline(lines.slice(end))}`).toBe(counts(3));
    }
    expect(client.pipeline(each(...times(70, 'INCR many')))).toBe(counts(70));
  });

  it('each get the default TTL', () => {
    const client = cluster({ ttlMs: 100_000 }, 1).client('n1');
    client.pipeline(each('INCR a', 'INCR b'));
    expect(client.pipeline(['PERSIST a', 'PERSIST b'])).toBe(':1 :1');
  });

  it('are refused one by one when memory is full', () => {
    const client = cluster({ maxMemoryBytes: 1 << 20 }).client('n1', 'SET a 1', 'SET b 2');
    client.call(`EVAL "redis.call('set', 'ballast', string.rep('x', 2e6))" 0`);
    const replies = client.pipeline(each('DEL a', 'SET c 3', 'DEL b'));
    expect(replies.replace(/-OOM [^+]*/, '-OOM ')).toBe(`${counts(1)} +OK +QUEUED -OOM ${counts(1)}`);
  });

  it('run once each if their entry ends in between', () => {
    const client = cluster().client('n1', `SETRANGE large ${8 << 20} x`);
    const writes = watchBatches('write');
    const replies = client.pipeline(each(...times(12, 'INCR n;HGETALL large')));
    expect(replies.replaceAll(/ -WRONGTYPE [a-zA-Z ]*value/g, '').replaceAll('+QUEUED *2', '*1')).toBe(counts(12));
    expect(writes().map(({ length }) => length)).toEqual([12, 4]);
  });

  it('keep their order while their slots move', SLOW, () => {
    const nodes = cluster();
    const clients = ['n1', 'n2', 'n3'].map(name => nodes.client(name));
    let rounds = 0;
    nodes.areSlow = true;
    nodes.reshard(2, () => {
      if (rounds === 200) return;
      rounds++;
      for (const [i, client] of clients.entries()) client.sendTogether(each(...times(2, `INCR ${MOVES}${i}`)));
    });
    nodes.advance(2_000);
    for (const client of clients) expect(client.received()).toBe(counts(2 * rounds));
  });

  it('each get an error without a majority', () => {
    const nodes = cluster();
    const client = nodes.client('n1');
    nodes.disconnect('n1');
    expect(client.pipeline(each('INCR a', 'INCR b'))).toMatch(/^(\+OK \+QUEUED -(UNAVAILABLE|INDETERMINATE)[^+]*){2}$/);
  });
});
