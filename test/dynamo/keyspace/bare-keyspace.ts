import { Actors } from '../../../src/cluster/clocks/actors.ts';
import type { Placement } from '../../../src/cluster/replica-placement/placement.ts';
import { Keyspace } from '../../../src/dynamo/keyspace/keyspace.ts';
import { IN_MEMORY } from '../../../src/engine-host/durability.ts';
import type { TransactionHost } from '../../../src/engine-host/engine-host.ts';
import type { KeyspacePolicy } from '../../../src/engine-host/policy.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { WorkingMemory } from '../../../src/lib/working-memory.ts';
import { NEWEST_VERSION } from '../../../src/protocol/redis/log-version.ts';

/** An empty keyspace in memory, without an engine. It has a store and a placement, but runs no commands. */
export function bareKeyspace(policy: KeyspacePolicy, placement: Placement): Keyspace {
  const host: Partial<TransactionHost> = {
    actor: 'n1.0',
    actors: new Actors(),
    clusterVersion: () => NEWEST_VERSION,
    hashKey: [1, 2],
    random: new SeededRandom(0),
    workingMemory: new WorkingMemory(),
    durabilityOf: () => IN_MEMORY,
  };
  return new Keyspace(policy, host as TransactionHost, 0, placement);
}
