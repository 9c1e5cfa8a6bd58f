// @module-tag heavy
import { expect, it } from 'vitest';
import { EVENTUAL } from '../dynamo/test-network.ts';
import { Nodes } from '../node/test-nodes.ts';
import { SLOW } from '../support/long.ts';
import { STRONG, StrongClient, threeStrong } from './strong-nodes.ts';

const NAMES = ['n1', 'n2', 'n3'];
const ON_DISK = { ...STRONG, durability: 'sync' } as const;

/** Takes about 75 event-loop iterations. */
const COUNT_TO_60000 = "for _ = 1, 60000 do redis.call('INCR', 'n') end return redis.call('GET', 'n')";

function termOf(nodes: Nodes): string[] {
  return NAMES.map(name => new StrongClient(nodes, name).call('COTERIE GROUPS').match(/term\r\n:(\d+)/)?.[1] ?? 'none');
}

/** Sends a script to n1 and lets 200 ms pass. It is still running then. */
function begin(nodes: Nodes, script: string): StrongClient {
  nodes.areSlow = true;
  const client = new StrongClient(nodes, 'n1');
  expect(client.call(['EVAL', script, '0'])).toBe('');
  return client;
}

it('While a long script runs, its keyspace has the same leader, and others are served', SLOW, () => {
  const nodes = threeStrong();
  const terms = termOf(nodes);
  const client = begin(nodes, COUNT_TO_60000);
  for (const name of NAMES) {
    const other = new StrongClient(nodes, name);
    expect(other.call('SELECT 0')).toBe('+OK\r\n');
    expect(other.call('SET k v')).toBe('+OK\r\n');
  }
  expect(client.replies()).toBe('');
  nodes.advance(1_000);
  expect(client.replies()).toBe('$5\r\n60000\r\n');
  expect(termOf(nodes)).toEqual(terms);
});

it('No client sees the partial effects of a long script', SLOW, () => {
  const nodes = threeStrong();
  begin(nodes, COUNT_TO_60000);
  const readers = NAMES.map(name => new StrongClient(nodes, name));
  for (const reader of readers) reader.send('GET n');
  nodes.advance(2_000);
  for (const reader of readers) expect(reader.replies()).toBe('$5\r\n60000\r\n');
});

it('A long script that a power cut interrupts is run once, as a whole', SLOW, () => {
  const nodes = threeStrong(ON_DISK);
  expect(new StrongClient(nodes, 'n1').call('SET n 5')).toBe('+OK\r\n');
  begin(nodes, COUNT_TO_60000);
  // Flush the log, and with it everything that the nodes have put on disk so far.
  expect(new StrongClient(nodes, 'n2').call('SET other 1')).toBe('');
  for (const name of NAMES) nodes.kill(name);
  nodes.areSlow = false;
  for (const name of NAMES) nodes.add(name, { keyspaces: [EVENTUAL, ON_DISK] });
  nodes.linkAll();
  nodes.advance(5_000);
  for (const name of NAMES) expect(new StrongClient(nodes, name).call('GET n')).toBe('$5\r\n60005\r\n');
});

it('A script deletes 60,000 keys by a pattern', SLOW, () => {
  const nodes = threeStrong();
  const client = new StrongClient(nodes, 'n1');
  for (let i = 0; i < 60_000; i += 10_000) {
    const pairs = Array.from({ length: 10_000 }, (_, j) => [`page:${i + j}`, 'x']).flat();
    expect(client.call(['MSET', ...pairs])).toBe('+OK\r\n');
  }
  const script = `
    local keys = redis.call('KEYS', ARGV[1])
    for i = 1, #keys, 5000 do redis.call('DEL', unpack(keys, i, math.min(i + 4999, #keys))) end
    return #keys`;
  expect(client.call(['EVAL', script, '0', 'page:*'])).toBe(':60000\r\n');
  expect(client.call('DBSIZE')).toBe(':0\r\n');
});

it("The step limit of a script is that of its client's node, on all replicas", () => {
  const nodes = new Nodes(name => ({
    keyspaces: [EVENTUAL, name === 'n2' ? { ...STRONG, scriptSteps: 1_000_000 } : STRONG],
  })).bootstrap(3, 5_000);
  const endless = ['EVAL', "while true do redis.call('INCR', 'n') end", '0'];
  expect(new StrongClient(nodes, 'n2').call(endless)).toMatch(/^-ERR the script takes too long/);
  const counts = new Set(NAMES.map(name => new StrongClient(nodes, name).call('GET n')));
  expect([...counts]).toEqual([expect.stringMatching(/^\$4\r\n/)]);
});

it('A script may take longer than any timeout, and commands that have begun to wait for it go on waiting', SLOW, () => {
  const nodes = threeStrong();
  const client = begin(nodes, "for _ = 1, 5 do for _ = 1, 70000000 do end redis.call('INCR', 'n') end return 1");
  const reader = new StrongClient(nodes, 'n2');
  reader.send('GET n');
  nodes.advance(11_000);
  expect([client.replies(), reader.replies()]).toEqual(['', '']);
  nodes.advance(20_000);
  expect([client.replies(), reader.replies()]).toEqual([':1\r\n', '$1\r\n5\r\n']);
});

it('A script can make coroutines, and is in none itself', () => {
  const client = new StrongClient(threeStrong(), 'n2');
  const evaluate = (script: string): string => client.call(['EVAL', script, '0']);
  expect(evaluate('return coroutine.running() == nil')).toBe(':1\r\n');
  expect(evaluate('coroutine.yield(1)')).toContain('attempt to yield across metamethod/C-call boundary');
  const generator = `
    local next = coroutine.wrap(function() for i = 1, 3 do redis.call('INCR', 'n') coroutine.yield(i) end end)
    return {next(), next(), next(), redis.call('GET', 'n')}`;
  expect(evaluate(generator)).toBe('*4\r\n:1\r\n:2\r\n:3\r\n$1\r\n3\r\n');
});

it.each([
  ['pcall', "pcall(function() for _ = 1, 50000 do redis.call('INCR', 'n') end end)"],
  [
    'table.sort',
    "table.sort({3, 1, 2}, function(a, b) for _ = 1, 9000 do redis.call('INCR', 'n') end return a < b end)",
  ],
  [
    'an iterator',
    "for _ in function(_, i) for _ = 1, 9000 do redis.call('INCR', 'n') end return not i or nil end do end",
  ],
])('A long script that cannot yield in %s is stopped there, or continues', SLOW, (_, source) => {
  const nodes = threeStrong();
  const client = new StrongClient(nodes, 'n3');
  client.send(['EVAL', `${source} return redis.call('GET', 'n')`, '0']);
  nodes.advance(2_000);
  expect(client.replies()).toMatch(/^(-ERR the script takes too long|\$5\r\n\d+)/);
  expect(new Set(NAMES.map(name => new StrongClient(nodes, name).call('GET n'))).size).toBe(1);
});

it('COTERIE EXPLAIN shows no part of a long script, and waits for its end', SLOW, () => {
  const nodes = threeStrong();
  begin(nodes, "redis.call('RPUSH', 'list', 1) for _ = 1, 12000000 do end redis.call('RPUSH', 'list', 2)");
  const operator = new StrongClient(nodes, 'n2');
  operator.send('COTERIE EXPLAIN list');
  nodes.advance(2_000);
  expect(operator.replies().match(/elements\r\n:\d+/g)).toEqual(Array(3).fill('elements\r\n:2'));
});

it('A node without a voter waits for a script as long as one with a voter', SLOW, () => {
  const nodes = threeStrong();
  nodes.add('n4', { keyspaces: [EVENTUAL, STRONG], expectNodes: 9 });
  for (const name of NAMES) nodes.link(name, 'n4');
  nodes.advance(10_000);
  const client = new StrongClient(nodes, 'n4');
  client.call('GET warm-up');
  nodes.areSlow = true;
  client.send(['EVAL', "for _ = 1, 95000000 do end return 'done'", '0']);
  nodes.advance(3_000);
  expect(client.replies()).toBe('');
  nodes.advance(3_000);
  expect(client.replies()).toBe('$4\r\ndone\r\n');
});
