import { expect, it } from 'vitest';
import { whyNotReady } from '../../../src/io/http/readiness.ts';
import { hashTagOf } from '../../../src/protocol/redis/slots.ts';
import { SLOW } from '../../support/long.ts';
import { MOVES, ShardedNodes, STAYS } from './sharded-nodes.ts';

/** Leaves only the survivor running, with the map from before a resharding. @returns what restarts the others. */
function missResharding(nodes: ShardedNodes, survivor: string, shards: number): () => void {
  const others = [...nodes.nodes.keys()].filter(name => name !== survivor);
  nodes.stop(survivor);
  nodes.advance(3_000);
  nodes.reshard(shards);
  nodes.advance(1_000);
  for (const name of others) nodes.kill(name);
  nodes.start(survivor);
  nodes.advance(20_000);
  return () => {
    nodes.bringBack(...others);
    nodes.advance(15_000);
  };
}

it('a lost shard delays no other, and gets its slots and scripts back when it is bootstrapped again', SLOW, () => {
  const nodes = new ShardedNodes({ shards: 2, replicas: 1 });
  nodes.advance(10_000);
  const [root, lost] = nodes
    .keyspaceOf('n1')
    .commands.describeShards()
    .shards.map(({ voters }) => voters[0]!);
  nodes.stop(lost!);
  nodes.start(lost!);
  nodes.connect(lost!);
  nodes.advance(5_000);
  const client = nodes.client(root!);
  client.send(`EVAL "return 1" 1 ${STAYS}`);
  nodes.advance(100);
  expect(client.received()).toBe(':1');
  expect(client.call(`GET ${MOVES}`)).toContain('BOOTSTRAP 0/1');
  expect(client.call('COTERIE GROUPS BOOTSTRAP 0')).toContain('name one');
  expect(client.call('COTERIE GROUPS BOOTSTRAP 0/1')).toBe('+OK');
  nodes.advance(5_000);
  expect(client.call(`EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 1 ${MOVES}`)).toBe(':1');
});

it('a shard without a majority fails its requests at once, and serves again when it has a leader', SLOW, () => {
  const nodes = new ShardedNodes({ shards: 2, replicas: 1, durability: 'sync' });
  nodes.advance(10_000);
  const { shards } = nodes.keyspaceOf('n1').commands.describeShards();
  const [root, lost] = shards.map(({ voters }) => voters[0]!) as [string, string];
  const client = nodes.client(root, `MSET ${MOVES} 1 ${STAYS} 2`);
  nodes.stop(lost);
  nodes.advance(10_000);
  for (const line of [`GET ${MOVES}`, `INCR ${MOVES}`, `GET ${STAYS}`]) client.send(line);
  nodes.settle();
  client.session.resume();
  expect(client.received()).toMatch(/^(-UNAVAILABLE no leader: 0 of 1 voters reachable ){2}\$1 2$/);
  nodes.bringBack(lost);
  nodes.advance(2_000);
  expect(client.call(`GET ${MOVES}`)).toBe('$1 1');
});

it.for([
  [2, 1, ['0/1', '0/0']],
  [1, 2, ['0']],
] as const)(
  'a forced recovery keeps its writes when nodes return that went from %i to %i shards',
  SLOW,
  ([from, to, groups]) => {
    const nodes = new ShardedNodes({ shards: from, durability: 'sync' }, 4);
    const [survivor] = nodes
      .keyspaceOf('n1')
      .replicasOf(0)
      .map(({ name }) => name)
      .filter(name => nodes.keyspaceOf(name).group.isVoter);
    nodes.client(survivor!, `SET ${MOVES}old 1`);
    nodes.advance(1_000);
    const restartOthers = missResharding(nodes, survivor!, to);
    const client = nodes.client(survivor!);
    for (const group of groups) {
      expect(client.call(`COTERIE GROUPS BOOTSTRAP ${group} FORCE`)).toBe('+OK');
      nodes.advance(200);
    }
    expect(client.call(`MSET ${MOVES}new 1 ${STAYS}new 1`)).toBe('+OK');
    restartOthers();
    expect(nodes.replies(0, `EXISTS ${MOVES}old ${MOVES}new ${STAYS}new`)).toEqual([':3']);
  },
);

it('a recovered keyspace uses no shard id of a resharding that it has missed', SLOW, () => {
  const nodes = new ShardedNodes({ durability: 'sync' }, 4);
  const survivor = nodes.keyspaceOf('n1').replicasOf(0)[1]!.name;
  missResharding(nodes, survivor, 2);
  nodes.client(survivor, 'COTERIE GROUPS BOOTSTRAP 0 FORCE');
  nodes.advance(1_000);
  nodes.beginReshard(2);
  nodes.advance(1_000);
  expect(nodes.keyspaceOf(survivor).shards.map.shards[1]!.id).toBeGreaterThan(1);
});

it('a voter that was receiving a large key recovers its shard without a part of that', SLOW, () => {
  const nodes = new ShardedNodes({ durability: 'sync' });
  nodes.client('n1', `SETRANGE ${MOVES} 5000000 x`);
  const [leader, survivor, third] = nodes
    .keyspaceOf('n1')
    .replicasOf(0)
    .map(({ name }) => name);
  const hasPart = (): boolean => (nodes.keyspaceOf(survivor!).shards.get(1)?.group.machine.databases.keyCount ?? 0) > 0;
  nodes.lost = ({ from, to }) => [from, to].includes(survivor!) && hasPart();
  nodes.beginReshard(2);
  nodes.advance(30_000);
  expect(nodes.keyspaceOf(leader!).commands.describeShards().slotsToMove).toBe(0);
  expect(hasPart()).toBe(true);
  nodes.client(survivor!, 'COTERIE GROUPS BOOTSTRAP 0/1 FORCE');
  nodes.lost = () => false;
  nodes.advance(20_000);
  expect(nodes.client(third!).call(`TYPE ${MOVES}`)).toBe('+none');
});

it('a recovery from an old map waits for the shards that have moved slots since', SLOW, () => {
  const nodes = new ShardedNodes({ shards: 2, durability: 'sync' }, 4);
  const keys = Array.from({ length: 50 }, (_, i) => `key:${i}`);
  nodes.client('n1', `MSET ${keys.join(' 1 ')} 1`);
  nodes.advance(5_000);
  const survivor = [...nodes.nodes.keys()].find(name => nodes.keyspaceOf(name).shards.get(1)!.group.isVoter)!;
  const restartOthers = missResharding(nodes, survivor, 3);
  const client = nodes.client(survivor);
  expect(client.call('COTERIE GROUPS BOOTSTRAP 0/0 FORCE')).toContain('first start the voters of 0/1');
  expect(client.call('COTERIE GROUPS BOOTSTRAP 0/1 FORCE')).toBe('+OK');
  client.send(`SET ${MOVES} lost`);
  nodes.advance(30_000);
  expect(client.received()).toContain('the slot waits for shard 0');
  restartOthers();
  expect(client.call(`EXISTS ${keys.join(' ')}`)).toBe(':50');
  expect(client.call('DBSIZE')).toBe(':50');
});

it('without the root shard the others stay ready, and give it their functions back', SLOW, async () => {
  const nodes = new ShardedNodes({ replicas: 1 }, 5);
  nodes.client('n1', `FUNCTION LOAD "#!lua name=l\\nredis.register_function('f', function() return 7 end)"`);
  nodes.reshard(4);
  nodes.advance(10_000);
  const [root, first, healthy] = nodes.keyspaceOf('n1').commands.describeShards().shards;
  for (const { voters } of [root!, first!]) {
    nodes.stop(voters[0]!);
  }
  nodes.advance(20_000);
  const [name, key] = [healthy!.voters[0]!, hashTagOf(healthy!.slots[0]!.first)];
  const readiness = whyNotReady(nodes.nodes.get(name)!);
  nodes.advance(200);
  expect(await readiness).toBeUndefined();
  const client = nodes.client(name, 'COTERIE GROUPS BOOTSTRAP 0/1 FORCE');
  nodes.advance(1_000);
  expect(client.call('COTERIE GROUPS BOOTSTRAP 0/0 FORCE')).toBe('+OK');
  nodes.advance(1_000);
  expect(
    [`EVAL "return 1" 1 ${STAYS}`, `FCALL f 1 ${key}`, `FCALL f 1 ${STAYS}`].map(line => client.call(line)),
  ).toEqual([':1', ':7', ':7']);
});

it('commands that wait for a lost root shard replace no functions and indexes of the others', SLOW, () => {
  const nodes = new ShardedNodes({ shards: 2, replicas: 1, durability: 'sync' });
  const load = `FUNCTION LOAD "#!lua name=l\\nredis.register_function('f', function() return 7 end)"`;
  nodes.client('n1', load, 'FT.CREATE old SCHEMA n TAG', `HSET ${MOVES} n 1`);
  nodes.advance(10_000);
  const { shards } = nodes.keyspaceOf('n1').commands.describeShards();
  const [lost, survivor] = shards.map(({ voters }) => voters[0]!) as [string, string];
  nodes.stop(lost);
  nodes.advance(3_000);
  nodes.client(survivor).send('COTERIE GROUPS BOOTSTRAP 0/0 FORCE');
  for (let i = 0; i < 30; i++) {
    nodes.client(survivor).send('FT.CREATE new SCHEMA n TAG');
    nodes.advance(10);
  }
  const lines = [`FCALL f 1 ${MOVES}`, `FCALL f 1 ${STAYS}`, 'FT.TAGVALS old n', 'FT.TAGVALS new n'];
  nodes.advance(2_000);
  expect(nodes.client(survivor).pipeline(lines)).toBe(':7 :7 *1 $1 1 *1 $1 1');
  nodes.restartAll();
  expect(nodes.client(survivor).pipeline(lines)).toBe(':7 :7 *1 $1 1 *1 $1 1');
});
