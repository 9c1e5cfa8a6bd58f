import { describe, expect, it } from 'vitest';
import { randomBelow } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { defaultNodes, multi, scriptOf } from '../../records/transactions/transaction-nodes.ts';

const hit = (key: string): string[] => [`SET ${key} 0 PX 900000 NX`, `INCR ${key}`];
const sets = (count: number, prefix: string): string[] =>
  Array.from({ length: count }, (_, i) => `SET ${prefix}${i} v`);

describe.each([0, 1, 2])('a MULTI in database %i', db => {
  it.each([
    ['another slot', [...hit('k'), ...hit('other')]],
    ['commands on other slots in between', hit('k').toSpliced(1, 0, 'INCR other', 'MGET x y')],
    ["the node's own commands in between", hit('k').toSpliced(1, 0, 'INFO keyspace', 'CLIENT ID', 'PUBLISH c m')],
  ])('runs the commands of a slot at one instant, with %s', (_, lines) => {
    const nodes = defaultNodes();
    const client = nodes.at('n2', db);
    // The clock moves at each reading, and the key expires at a different one in each round.
    nodes.onWallClock = () => void nodes.nowMs++;
    for (let ms = 1; ms < 40; ms++) {
      client.call(`SET k 5 PX ${ms}`);
      multi(client, ...lines);
      expect(client.call('PTTL k')).not.toBe(':-1');
    }
  });

  it('gives the replies of one server to random commands on several slots', () => {
    const nodes = defaultNodes(4);
    const random = new SeededRandom(db + 1);
    const pick = <T>(items: readonly T[]): T => items[randomBelow(random, items.length)]!;
    const commands = 'INCR K,INCR K,APPEND K 1,GET K,SET K 1,MGET K K,MSET K 2 K 3,DEL K K,PING,DBSIZE'.split(',');
    const [client, strong] = [nodes.at('n1', db), nodes.at('n1', 3)];
    const command = (): string => pick(commands).replaceAll(/\bK\b/g, () => pick(['a', 'b', 'c', '{a}2', '{b}2']));
    for (let round = 0; round < 60; round++) {
      const lines = Array.from({ length: 1 + randomBelow(random, 10) }, command);
      expect(multi(client, ...lines), lines.join('; ')).toBe(multi(strong, ...lines));
    }
  });

  it('changes nothing in a slot on which it exceeds a limit', () => {
    const client = defaultNodes().at('n1', db);
    const tooLarge = ['SET {h}k v', `HSET h ${'f'.repeat(16_385)} v`, 'PUBLISH c m'];
    expect(multi(client, ...tooLarge)).toMatch(/^\*3( -ERR a field or member of more than [^*]*?redis){3}$/);
    expect(multi(client, ...sets(1_001, '{h}'))).toMatch(/^\*1001 -ERR .* on more than 1000 keys/);
    expect(client.call('DBSIZE')).toBe(':0');
  });

  it('may be a pipeline of any length on several slots', () => {
    const client = defaultNodes().at('n1', db);
    expect(multi(client, ...sets(1_001, '{h}'), ...sets(300, 'k'))).toBe(`*1301${' +OK'.repeat(1301)}`);
    expect(client.call('DBSIZE')).toBe(':1301');
  });

  const keys = Array.from({ length: 1_500 }, (_, i) => `{h}${i}`).join(' ');
  it.each([
    ['keys', [`DEL ${keys}`], ':0'],
    ['work', new Array<string>(300).fill('BITCOUNT {h}bits'), ' :1'.repeat(300).trim()],
    ['fields', [`HSET h ${'f'.repeat(20_000)} v`], '-ERR a field or member of more than .*redis'],
  ])(
    'runs the commands of a slot one by one and in order, beside other slots, beyond the limit on %s',
    (_, lines, replies) => {
      const client = defaultNodes().at('n1', db);
      client.call('SETBIT {h}bits 27000000 1');
      const twice = ['INCR {h}n', 'INCR other', 'INCR {h}n', 'INCR other'];
      const reply = multi(client, 'INCR {h}n', ...lines, ...twice, 'MGET {h}n other', ...twice);
      expect(reply).toMatch(new RegExp(`^\\*\\d+ :1 ${replies} :2 :1 :3 :2 \\*2 .1 3 .1 2 :4 :3 :5 :4$`));
    },
  );

  it('may have more replies than the working memory holds, on one slot or on many, and keeps none', () => {
    const nodes = defaultNodes();
    const client = nodes.at('n1', db);
    const names = Array.from({ length: 30 }, (_, i) => `k${i}`);
    for (const key of names) client.call(`SETRANGE ${key} 29999 x`);
    for (const { workingMemory } of nodes.nodes.values()) workingMemory.limits = { totalBytes: 5e5, heapBytes: 5e5 };
    const reads = names.map(key => `GET ${key}`);
    nodes.areSlow = true;
    for (const lines of [
      ['INCR other', ...names.map(() => 'GET k0')],
      [...reads, ...names.map(key => `EXPIRE ${key} 900`)],
    ])
      expect(multi(client, ...lines).match(/\$30000|-\w+/g)).toEqual(names.map(() => '$30000'));
    nodes.advance(100);
    // A mirror's change log takes working memory too.
    if (db !== 2) expect(nodes.node('n1').workingMemory.usedBytes).toBe(0);
  });

  it('does not start the next transaction of a slot while the commands of the last may still run one by one', () => {
    const client = defaultNodes().at('n1', db);
    const others = [...'abcdef'].flatMap(hit);
    const reply = multi(client, ...others, 'INCR {h}n', `DEL {h}n ${keys}`, 'INCR {h}n', 'INCR {h}n');
    expect(reply).toBe(`*16${' +OK :1'.repeat(6)} :1 :1 :1 :2`);
    expect(client.call('GET {h}n')).toBe('$1 2');
  });

  it('changes nothing in the slot of a script that calls a refused command', () => {
    const client = defaultNodes().at('n1', db);
    expect(multi(client, 'INCR other', 'INCR k', scriptOf(['RPUSH k a'], ['k']))).toMatch(/^\*3 :1 -ERR .* -ERR /);
    expect(client.call('EXISTS k')).toBe(':0');
  });

  it('publishes the messages of each transaction together, in the order of their first commands', () => {
    const nodes = defaultNodes();
    const subscriber = nodes.client('n3', 'SUBSCRIBE news');
    const client = nodes.at('n1', db);
    nodes.areSlow = true;
    const lines = [...'abcabc-deed'].map((key, i) =>
      key === '-' ? `PUBLISH news m${i}` : scriptOf([`PUBLISH news m${i}`], [key]),
    );
    multi(client, ...lines);
    expect(
      subscriber
        .received()
        .match(/(?<= m)\d+/g)!
        .join(' '),
    ).toBe('0 3 1 4 2 5 6 7 10 8 9');
  });
});

it('the transactions of a MULTI wait for their owners together', () => {
  const nodes = defaultNodes();
  const client = nodes.at('n1', 0);
  const msFor = (slots: number): number => {
    const sinceMs = nodes.nowMs;
    multi(client, ...Array.from({ length: slots }, (_, i) => hit(`k${i}`)).flat());
    return nodes.nowMs - sinceMs;
  };
  nodes.areSlow = true;
  expect(msFor(60)).toBeLessThan(3 * msFor(6));
});

it('a MULTI follows its SELECT and its SCRIPT LOAD', () => {
  const client = defaultNodes().at('n1', 0);
  const script = 'SCRIPT LOAD "return 7"';
  const sha = client.call(script).slice(4);
  client.call('SCRIPT FLUSH');
  const lines = ['INCR k', 'INCR k', 'SELECT 1', 'INCR k', script, `EVALSHA ${sha} 1 k`];
  expect(multi(client, ...lines)).toBe(`*6 :1 :2 +OK :1 $40 ${sha} :7`);
});
