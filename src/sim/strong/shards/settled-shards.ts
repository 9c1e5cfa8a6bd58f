import { slotOf } from '../../../protocol/redis/slots.ts';
import { slotsToMove } from '../../../strong/keyspace/shards/slot-plan.ts';
import {
  ALL_SLOTS,
  ownerOf,
  ROOT_SHARD,
  type ShardId,
  type ShardMap,
  splitByServer,
} from '../../../strong/machine/shards/shard-map.ts';
import { keysIn } from '../../../strong/machine/shards/slot-keys.ts';
import type { Group } from '../../../strong/member/group.ts';
import type { Violation } from '../../violation.ts';
import type { VirtualWorld } from '../../world/virtual-world.ts';
import { leaderOf, newestMap, replicasOf, shardsAt } from './shard-replicas.ts';
import { hasAllVoters } from './sharded-target.ts';

export function isResharding(map: ShardMap): boolean {
  return map.transfer !== null || map.shards.length !== map.wanted || slotsToMove(map) > 0;
}

/** The first way in which the shards differ from the state that they must reach without faults and clients. */
export function checkSettledShards(world: VirtualWorld): Violation | undefined {
  const map = newestMap(world);
  const what = unfinished(world, map);
  if (what !== undefined) return { kind: 'not-settled', what };
  return checkServers(world, map) ?? map.shards.map(({ id }) => checkReplicas(world, map, id)).find(Boolean);
}

function unfinished(world: VirtualWorld, map: ShardMap): string | undefined {
  const weak = map.shards.find(({ id }) => !hasAllVoters(world, id));
  if (weak !== undefined) return `shard ${weak.id} lacks a leader or a voter`;
  const { process, group } = leaderOf(world, ROOT_SHARD)!;
  const wanted = group.machine.shard.wanted.get() ?? 1;
  if (wanted !== map.wanted || isResharding(map))
    return `the resharding to ${wanted} has ${slotsToMove(map)} slots to move: ${shardsAt(world, process)!.problem ?? 'it reports no problem'}`;
  const other = world.machines.running().find(each => shardsAt(world, each)?.map.version !== map.version);
  return other && `${other.name} lacks version ${map.version} of the shard map`;
}

function checkServers(world: VirtualWorld, map: ShardMap): Violation | undefined {
  const states = map.shards.map(({ id }) => leaderOf(world, id)!.group.machine.shard);
  const ranges = [map, ...states.map(state => state.map)].flatMap(each => [...splitByServer(each, ALL_SLOTS)]);
  for (const { first: slot } of ranges) {
    const servers = states.filter(state => state.serves(slot)).map(({ id }) => id);
    if (servers.length === 1 && servers[0] === ownerOf(map, slot)) continue;
    const what = `slot ${slot} of shard ${ownerOf(map, slot)} is served by ${servers.length} shards: [${servers.join(', ')}]`;
    return { kind: 'misplaced', what };
  }
  return undefined;
}

function checkReplicas(world: VirtualWorld, map: ShardMap, id: ShardId): Violation | undefined {
  const leader = leaderOf(world, id)!;
  const expected = contentOf(leader.group);
  const leftover = keysOf(leader.group).find(key => ownerOf(map, slotOf(key)) !== id);
  if (leftover !== undefined) return { kind: 'misplaced', what: `shard ${id} still has the key ${leftover}` };
  const other = replicasOf(world, id).find(({ group }) => contentOf(group) !== expected);
  return (
    other && { kind: 'divergence', what: `shard ${id} differs on ${leader.process.name} and ${other.process.name}` }
  );
}

function keysOf({ machine }: Group): readonly Buffer[] {
  return machine.databases.all.flatMap(dataset => Array.from(keysIn(dataset, ALL_SLOTS), ({ key }) => key));
}

function contentOf(group: Group): string {
  return [group.machine.replica.header.digest, ...keysOf(group)].join();
}
