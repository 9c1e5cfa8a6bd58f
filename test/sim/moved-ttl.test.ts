import { expect, test } from 'vitest';
import { hashTagOf } from '../../src/protocol/redis/slots.ts';
import { SimulatedClient } from '../../src/sim/simulated-client.ts';
import { isResharding } from '../../src/sim/strong/shards/settled-shards.ts';
import { leaderOf, newestMap } from '../../src/sim/strong/shards/shard-replicas.ts';
import { VirtualWorld } from '../../src/sim/world/virtual-world.ts';
import { EXPORT_SLOTS } from '../../src/strong/machine/shards/shard-commands.ts';
import { ownerOf, ROOT_SHARD } from '../../src/strong/machine/shards/shard-map.ts';
import { Batcher } from '../../src/strong/shard/requests/batcher.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';

const TTL_MS = 60_000;
const DELAY_MS = 1_000;

test.each([800, -800])(
  'a slow transfer keeps the TTL of a lock if the clock of its target is %i ms ahead',
  SLOW,
  aheadMs => {
    const world = new VirtualWorld({ seed: 1, nodes: 3, keyspaces: [3] });
    const { time, machines } = world;
    const passUntil = (holds: () => boolean): boolean => world.passUntil(holds, 60_000) !== undefined;
    const client = new SimulatedClient('n1', 3, { processOf: () => machines.at(0), passUntil });
    world.startBootstrapMembers();
    world.pass(3_000);
    client.call('COTERIE', 'RESHARD', 3, 2);
    const target = leaderOf(world, ROOT_SHARD)!.process;
    expect(passUntil(() => !isResharding(newestMap(world)) && (leaderOf(world, 1)?.process ?? target) !== target)).toBe(
      true,
    );
    machines.clocks[target.index]!.set(aheadMs);

    const { submit } = Batcher.prototype;
    const delayed: typeof submit = function (this: Batcher, request) {
      if (String(request.commands[0]![0]) !== EXPORT_SLOTS) submit.call(this, request);
      else time.in(DELAY_MS, () => target.enter(() => submit.call(this, request)));
    };
    plant(Batcher.prototype, 'submit', { value: delayed });
    const endMs = time.nowMs + TTL_MS;
    client.call('SET', hashTagOf(0), 'holder', 'PX', TTL_MS);
    client.call('COTERIE', 'RESHARD', 3, 1);
    expect(passUntil(() => ownerOf(newestMap(world), 0) === ROOT_SHARD)).toBe(true);

    const leftMs = endMs - time.nowMs;
    expect(Math.abs(Number(client.call('PTTL', hashTagOf(0))) - leftMs)).toBeLessThan(50);
  },
);
