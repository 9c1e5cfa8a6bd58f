// @module-tag slow
import { describe, expect, test } from 'vitest';
import { Peer } from '../../src/cluster/peers/peer.ts';
import { ReadCoordinator } from '../../src/dynamo/coordinator/read-coordinator.ts';
import { Keyspace } from '../../src/dynamo/keyspace/keyspace.ts';
import { Relay } from '../../src/dynamo/replica/relay.ts';
import { Cluster } from '../../src/node/cluster/cluster.ts';
import { TombstoneHorizon } from '../../src/node/member/tombstone-horizon.ts';
import { measureRegions, NO_FAULTS } from '../../src/sim/index.ts';
import { missedTarget } from '../../src/sim/measurements/region-latency.ts';
import { plant } from '../support/plant.ts';
import { expectCaught } from './planting.ts';

const SMALL = { clients: 6, keys: 12, durationMs: 10_000 };

describe('in several regions the simulator catches within 50 seeds', () => {
  test('a local quorum that counts acknowledgements from other regions', () => {
    const { writeQuorum } = Keyspace.prototype;
    const anyTwo: typeof writeQuorum = function (this: Keyspace, slot, count) {
      return writeQuorum.call(this, slot, count === 'local-quorum' ? 2 : count);
    };
    plant(Keyspace.prototype, 'writeQuorum', { value: anyTwo });
    const faults = { ...NO_FAULTS, partition: 40 };
    expectCaught('stale-read', { ...SMALL, seed: 2, regions: [3, 1], keyspaces: [5], faults }, ['crossed']);
  });

  test('a miss at a local level that queries all regions', () => {
    const { read } = ReadCoordinator.prototype;
    const everywhere: typeof read = function (this: ReadCoordinator, keyspace, request, ...rest) {
      read.call(this, keyspace, { ...request, need: 'one' }, ...rest);
    };
    plant(ReadCoordinator.prototype, 'read', { value: everywhere });
    expectCaught('crossed', { ...SMALL, seed: 1, regions: [2, 1], keyspaces: [0], faults: NO_FAULTS });
  });

  test('a relay that keeps a write to itself', () => {
    plant(Relay.prototype, 'passOn', { value: () => {} });
    expectCaught('divergence', { ...SMALL, seed: 1, regions: [2, 2], keyspaces: [0], faults: NO_FAULTS });
  });

  test('a write that crosses to the other region twice', () => {
    const { send } = Relay.prototype;
    const twice: typeof send = function (this: Relay, ...write) {
      send.apply(this, write);
      send.apply(this, write);
    };
    plant(Relay.prototype, 'send', { value: twice });
    const figures = measureRegions({ seed: 1, regions: [2, 1], regionRoundTripMs: 80, db: 0, repeats: 1 });
    expect(missedTarget(figures)).toBe('2.00 copies of a value crossed to each remote region');
  });

  test('a horizon that removes the last member of a region', () => {
    const { tick } = TombstoneHorizon.prototype;
    const peersOf = Object.getOwnPropertyDescriptor(Cluster.prototype, 'peers')!.get!;
    let isInHorizon = false;
    plant(TombstoneHorizon.prototype, 'tick', {
      value: function (this: TombstoneHorizon, nowMs: number): void {
        isInHorizon = true;
        tick.call(this, nowMs);
        isInHorizon = false;
      },
    });
    // The horizon believes that every member has a live neighbour in its region.
    plant(Cluster.prototype, 'peers', {
      get(this: Cluster): readonly Peer[] {
        const peers: readonly Peer[] = peersOf.call(this);
        if (!isInHorizon) return peers;
        return [...peers, ...peers.map(({ region }) => Object.assign(new Peer('neighbour', false), { region }))];
      },
    });
    const faults = { ...NO_FAULTS, 'region-outage': 1 };
    expectCaught('removed', { ...SMALL, seed: 1, regions: [2, 1], keyspaces: [0], faults });
  });
});
