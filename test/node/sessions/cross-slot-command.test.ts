import { describe, expect, it, vi } from 'vitest';
import { randomBelow } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { Transactions } from '../../../src/records/transactions/transactions.ts';
import { defaultNodes } from '../../records/transactions/transaction-nodes.ts';
import { LONG_ONLY, SLOW } from '../../support/long.ts';

/** Each kind of value has its own keys: S for strings, H for HyperLogLogs and Z for sorted sets. N is a small number. */
const COMMANDS =
  `SETBIT S N 1, APPEND S N, BITOP OR S S S, BITOP XOR S S S S, BITOP NOT S S, LCS S S, COPY S S REPLACE, GET S,
  DEL S, PFADD H N N, PFCOUNT H H, PFMERGE H H H, DEL H, ZADD Z N N N N, ZUNIONSTORE Z 2 Z Z, ZINTERSTORE Z 2 Z Z,
  ZDIFF 2 Z Z WITHSCORES, ZRANGESTORE Z Z 0 1, ZMPOP 3 Z Z Z MIN, RENAME Z Z, RENAMENX Z Z, COPY Z Z, ZUNION 2 Z S,
  PEXPIREAT Z 400000000000N, PEXPIRETIME Z, ZRANGE Z 0 -1 WITHSCORES`.split(/,\s+/);

describe.each([0, 1, 2])('a command on several slots in database %i', db => {
  it.each([true, false])('gives the replies of one server; copies can be sent: %s', canSend => {
    const nodes = defaultNodes(4);
    vi.spyOn(Transactions.prototype, 'hasFollowUps', 'get').mockReturnValue(canSend);
    const random = new SeededRandom(db + 1);
    const pick = <T>(items: readonly T[]): T => items[randomBelow(random, items.length)]!;
    const [client, strong] = [nodes.at('n2', db), nodes.at('n1', 3)];
    const commands = COMMANDS.filter(line => canSend || !line.startsWith('PFMERGE'));
    const command = (): string =>
      pick(commands)
        .replaceAll(/\b[SHZ]\b/g, kind => pick(['{a}', '{b}', '{b}2', '{c}']) + kind)
        .replaceAll(/(?<=[ 0])N\b/g, () => String(randomBelow(random, 9)));
    for (let round = 0; round < 40; round++) {
      const lines = Array.from({ length: 10 }, command);
      expect(client.pipeline(lines), lines.join('; ')).toBe(strong.pipeline(lines));
    }
  });

  it('takes 100,000 elements', db === 0 ? SLOW : LONG_ONLY, () => {
    const client = defaultNodes().at('n1', db);
    const keys = Array.from({ length: 10 }, (_, i) => `k${i}`);
    for (const key of keys) client.call(`ZADD ${key} ${Array.from({ length: 10_000 }, (_, i) => `1 ${i}`).join(' ')}`);
    expect(client.call(`ZUNIONSTORE total 10 ${keys.join(' ')}`)).toBe(':10000');
  });
});

it.each([0, 1])('simultaneous commands are atomic on their destination in database %i', db => {
  const nodes = defaultNodes();
  const clients = [...nodes.nodes.keys()].map(name => nodes.at(name, db));
  for (const [i, client] of clients.entries()) client.pipeline([`ZADD z${i} 1 m`, `PFADD h${i} ${i}`]);
  clients[0]!.call('ZADD queue 1 a 2 b 3 c');
  nodes.areSlow = true;
  for (const line of ['ZUNIONSTORE total 2 total zI', 'PFMERGE all hI', 'ZMPOP 2 empty queue MIN']) {
    for (const [i, client] of clients.entries()) client.send(line.replace(/I$/, String(i)));
    nodes.advance(400);
  }
  nodes.areSlow = false;
  for (const client of clients) client.received();
  expect(clients[0]!.pipeline(['ZSCORE total m', 'PFCOUNT all', 'ZCARD queue'])).toBe('$1 3 :3 :0');
});

it('PFMERGE merges with the additions of the other side of a partition', () => {
  const nodes = defaultNodes();
  nodes.whileCut(2, (most, alone) => {
    most.call('PFADD all a');
    alone.pipeline(['PFADD other b', 'PFMERGE all other']);
  });
  expect(nodes.replies(2, 'PFCOUNT all')).toEqual([':2']);
});
