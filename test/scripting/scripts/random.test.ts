import { describe, expect, it } from 'vitest';
import { times } from '../../commands/modules/module-replica.ts';
import { defaultNodes, KEYSPACES, multi } from '../../records/transactions/transaction-nodes.ts';
import { applyOn, requestOf, testMachine } from '../../strong/test-machine.ts';
import { BothTiers } from '../compiled/both-tiers.ts';

const NUMBER = 'math.random(1000000000)';
const NODES = ['n1', 'n2', 'n3'];
const STRONG_DB = 3;

const numbersIn = (replies: readonly string[]): readonly string[] => replies.join(' ').match(/(?<=:)\d+/g) ?? [];

function expectDistinct(replies: readonly string[], count: number): void {
  expect(new Set(numbersIn(replies)).size, replies.join(' ')).toBe(count);
}

describe('math.random differs between calls in the same millisecond', () => {
  it.each([0, 1, 2, STRONG_DB])('alone, pipelined and in a transaction, in database %i', db => {
    const nodes = defaultNodes();
    const replies = NODES.flatMap(name =>
      ['EVAL', 'EVAL_RO'].flatMap(command => {
        const client = nodes.at(name, db);
        const line = `${command} "return ${NUMBER}" 1 k`;
        return [client.call(line), client.call(line), client.pipeline([line, line]), multi(client, line, line)];
      }),
    );
    expectDistinct(replies, 36);
  });

  it('in functions', () => {
    const client = defaultNodes().at('n1', STRONG_DB);
    const definition = `{function_name = 'f', flags = {'no-writes'}, callback = function() return ${NUMBER} end}`;
    client.call(`FUNCTION LOAD "#!lua name=lib\\nredis.register_function${definition}"`);
    const replies = ['FCALL f 0', 'FCALL_RO f 0'].flatMap(line => times(3, () => client.pipeline([line, line])));
    expectDistinct(replies, 12);
  });

  it('in entries at the same index of different shards and keyspaces', () => {
    const machines = [{}, { shardId: 1 }, { firstDb: 1 }].map(ports => testMachine(ports));
    expectDistinct(
      machines.flatMap(machine => applyOn(machine, [requestOf(['EVAL', `return ${NUMBER}`, '0'])])),
      3,
    );
  });
});

it('SRANDMEMBER differs between scripts that write nothing', () => {
  const client = defaultNodes().at('n1', STRONG_DB);
  client.call(`SADD s ${times(1_000, String).join(' ')}`);
  const replies = times(10, () => client.call(`EVAL "return redis.call('SRANDMEMBER', 's', 5)" 0`));
  expect(new Set(replies).size).toBe(10);
});

it('all replicas store the same random numbers, also after they have replayed their logs', () => {
  const nodes = defaultNodes(3, { keyspaces: KEYSPACES.map(policy => ({ ...policy, durability: 'sync' })) });
  const push = `EVAL "return redis.call('RPUSH', 'l', ${NUMBER})" 0`;
  const read = `EVAL_RO "return ${NUMBER}" 0`;
  for (const name of NODES) nodes.at(name, STRONG_DB).pipeline([read, push, 'PING', push, 'GET k', read, push]);
  nodes.advance(500);
  // Equal replies of the nodes count once.
  const lists = (): readonly string[] => nodes.replies(STRONG_DB, 'LRANGE l 0 -1');
  const [first] = lists();
  expect(new Set(first!.match(/\d{4,}/g)).size).toBe(9);
  expect(lists()).toEqual([first]);
  nodes.restartAll();
  expect(lists()).toEqual([first]);
});

it.each([1, Number.POSITIVE_INFINITY])(
  'a compiled script has the same numbers, with a fallback after %d calls',
  calls => {
    const tiers = new BothTiers();
    tiers.maxCalls = calls;
    const source = `for i = 1, 3 do redis.call('SET', i, ${NUMBER}) redis.call('SRANDMEMBER', 's') end return ${NUMBER}`;
    const requests = [requestOf('SADD s a b c'), ...times(4, () => requestOf(['EVAL', source, '0']))];
    expectDistinct(tiers.apply(requests).replies.slice(1), 4);
    expect(tiers.compiler.stats[calls === 1 ? 'fallbacks' : 'runs']).toBeGreaterThan(0);
  },
);

it('before log version 8, every script has the same numbers', () => {
  const requests = times(2, () => requestOf(['EVAL', `return ${NUMBER}`, '0']));
  expect(applyOn(testMachine(), requests, { version: 7 })).toEqual([':170828037\r\n', ':170828037\r\n']);
});
