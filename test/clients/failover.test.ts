import type { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { flagsOf, sharedCluster, type TestNode } from '../e2e/test-cluster.ts';
import { addressesOf, JAVA, SOME, Writer } from './writer.ts';

/**
 * Each program finds the master through `SENTINELS`, adds 0, 1, 2, … to the set `KEY` in database `DB`, and prints each
 * number that was acknowledged.
 */
const WRITERS: Readonly<Record<string, readonly string[]>> = {
  Jedis: [...JAVA, 'Failover', 'jedis'],
  Lettuce: [...JAVA, 'Failover', 'lettuce'],
  'Lettuce MasterReplica': [...JAVA, 'Failover', 'lettuce-master-replica'],
  Redisson: [...JAVA, 'Failover', 'redisson'],
  'go-redis': ['go/target/failover'],
  ioredis: [process.execPath, 'node/failover.ts', 'ioredis'],
  'node-redis': [process.execPath, 'node/failover.ts', 'node-redis'],
  'redis-py': ['python/.venv/bin/python', 'python/failover.py'],
};

type Fault = (master: TestNode, survivor: Redis) => unknown;

const KILL: Fault = master => master.end('SIGKILL');
/** The clients still reach the master, so it has to make them leave. */
const CUT: Fault = (master, survivor) => survivor.call('COTERIE', 'NODE', 'DOWN', master.name);
/** The master responds to neither nodes nor clients, and closes no connection. */
const FREEZE: Fault = master => master.signal('SIGSTOP');

interface Scenario {
  readonly fault: Fault;
  /** The preset's database 0, or else database 3 of the default configuration. */
  readonly hasPreset: boolean;
  readonly usesSentinelPort?: true;
  /** The libraries that cannot survive this. */
  readonly except?: readonly string[];
}

const SCENARIOS: Readonly<Record<string, Scenario>> = {
  'a kill, with the preset': { fault: KILL, hasPreset: true },
  'a cut, with the preset': { fault: CUT, hasPreset: true },
  // Without MasterReplica, Lettuce keeps a connection until the operating system closes it, with any server.
  'a freeze, with the preset': { fault: FREEZE, hasPreset: true, except: ['Lettuce'] },
  'a kill, with the preset and sentinel-port': { fault: KILL, hasPreset: true, usesSentinelPort: true },
  'a kill, on database 3': { fault: KILL, hasPreset: false },
  // Lettuce queries only the first sentinel that accepts it, and the cut-off node accepts clients for database 0.
  'a cut, on database 3': { fault: CUT, hasPreset: false, except: ['Lettuce', 'Lettuce MasterReplica'] },
  'a cut, on database 3 with sentinel-port': { fault: CUT, hasPreset: false, usesSentinelPort: true },
};

describe.each(Object.entries(SCENARIOS))('After %s', (_, { fault, hasPreset, usesSentinelPort, except = [] }) => {
  const [flags, db] = hasPreset ? [['--preset', 'redis'], 0] : [[], 3];
  const names = Object.keys(WRITERS).filter(name => !except.includes(name));
  const cluster = sharedCluster(3, ({ sentinelPort }) => [
    flags,
    flagsOf({ 'fault-commands': 'yes', 'sentinel-port': sentinelPort }),
  ]);
  let survivor: TestNode;
  const writers = new Map<string, Writer>();
  const hasContinued = new Map<string, boolean>();

  beforeAll(async () => {
    await cluster.client(0, db).set('started', 'yes');
    // The hardest order: clients query the failed node first.
    const nodes = await cluster.leaderFirst();
    const sentinels = nodes.map(({ port, sentinelPort }) => (usesSentinelPort ? sentinelPort : port));
    for (const name of names)
      writers.set(name, new Writer(WRITERS[name]!, { SENTINELS: addressesOf(sentinels), DB: String(db), KEY: name }));
    await Promise.all([...writers.values()].map(writer => writer.continues()));

    const [master, follower] = await cluster.leaderFirst();
    survivor = follower;
    await fault(master, cluster.client(survivor));
    await Promise.all([...writers].map(async ([name, writer]) => hasContinued.set(name, await writer.continues())));
    for (const writer of writers.values()) writer.stop();
  });
  afterAll(() => {
    for (const writer of writers.values()) writer.stop();
  });

  it.each(names)('%s continues, and loses no acknowledged write', async name => {
    const { acknowledged, log } = writers.get(name)!;
    expect(hasContinued.get(name), log).toBe(true);
    expect(acknowledged.length, log).toBeGreaterThanOrEqual(2 * SOME);
    const stored = new Set(await cluster.client(survivor, db).smembers(name));
    expect(acknowledged.filter(member => !stored.has(member))).toEqual([]);
  });
});
