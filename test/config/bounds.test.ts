import { describe, expect, it } from 'vitest';
import { LAN_TIMINGS } from '../../src/cluster/failure-detector/swim-options.ts';
import type { Config } from '../../src/config/config.ts';
import { parseConfig } from '../../src/config/parse-config.ts';
import { configSchema, DEFAULT_KEYSPACES, type SettingName } from '../../src/config/schema.ts';
import { settings } from '../../src/config/setting.ts';
import { DEFAULT_BUS_LIMITS } from '../../src/io/bus/limits.ts';
import { ClientBackpressure } from '../../src/io/client-port/client-backpressure.ts';
import { parseDuration, parseSize } from '../../src/lib/units.ts';
import { DEFAULT_DISK, DEFAULT_REPLICATION_LIMITS } from '../../src/node/options/node-options.ts';
import { DiskBackpressure } from '../../src/node/persistence/disk-backpressure.ts';
import { slotOf } from '../../src/protocol/redis/slots.ts';
import { EVENTUAL, SLOPPY, TestNetwork } from '../dynamo/test-network.ts';
import { client, Nodes, three } from '../node/test-nodes.ts';
import { SLOW } from '../support/long.ts';

/** The least and the greatest value of a setting, in milliseconds or bytes. */
function boundsOf(name: SettingName): { least: number; most: number } {
  const [, least, most] = /from (\w+) to (\w+)/.exec(settings.get(configSchema.shape[name])!.allowed)!;
  const parse = (text: string) => parseDuration(text) ?? parseSize(text)!;
  return { least: parse(least!), most: parse(most!) };
}

describe('The least allowed value', () => {
  it('of bus-stall-timeout is longer than a link can be without a receipt because its peer has paused briefly', () => {
    const { pressureStallMs, tickMs } = DEFAULT_BUS_LIMITS;
    // The receipt waits for the peer's next tick, and then for up to two ticks of this node.
    expect(boundsOf('bus-stall-timeout').least).toBeGreaterThan(pressureStallMs + 2 * tickMs);
  });

  it('of auth-timeout is longer than commands are paused at a time because the bus or the disk is behind', () => {
    let isHolding = false;
    const pressure = new ClientBackpressure(on => {
      isHolding = on;
    });
    pressure.set({}, true);
    let waitedMs = 0;
    for (; isHolding; waitedMs += 20) pressure.tick();
    expect(waitedMs).toBeGreaterThan(0);
    expect(boundsOf('auth-timeout').least).toBeGreaterThan(waitedMs);
  });

  it('of request-timeout is enough for a quorum read when one replica has just stopped answering', () => {
    const requestTimeoutMs = boundsOf('request-timeout').least;
    const nodes = three({ replication: { ...DEFAULT_REPLICATION_LIMITS, requestTimeoutMs } });
    nodes.lost = ({ from, to }) => from === 'n3' || to === 'n3';
    const { execute, output } = client(nodes.nodes.get('n1')!);
    execute('SELECT 1');
    for (let i = 0; i < 50; i++) execute(`GET ${i}`);
    nodes.advance(400);
    expect(output()).toBe(`+OK\r\n${'$-1\r\n'.repeat(50)}`);
  });

  it('of disk-queue-limit holds what clients send in one event-loop iteration, and slows them down before it refuses writes', () => {
    const maxPendingBytes = boundsOf('disk-queue-limit').least;
    const nodes = new Nodes();
    const keyspaces = [{ ...EVENTUAL, durability: 'batched' as const }];
    const disk = { ...DEFAULT_DISK, maxPendingBytes };
    const { execute, output } = client(nodes.add('n1', { alone: true, expectNodes: 1, keyspaces, disk }));
    nodes.advance(300);
    for (let i = 0; i < 50; i++) execute(`SET ${i} ${'v'.repeat(100_000)}`);
    expect(output()).toBe('+OK\r\n'.repeat(50));
    expect(new DiskBackpressure().observe(maxPendingBytes)).toBe(true);
  });
});

describe('The greatest allowed value', () => {
  it('of disk-queue-limit can be written after a pause of the disk before other nodes declare this one dead', () => {
    const slowestBytesPerMs = 100_000;
    const standstillMs = boundsOf('disk-queue-limit').most / slowestBytesPerMs;
    expect(standstillMs).toBeLessThan(LAN_TIMINGS.stallToleranceMs);
  });

  it('of conflict-journal-bytes leaves half of the heap free on a machine with 8 GiB, with the default keyspaces', () => {
    const heapBytes = 2 ** 31;
    const flags = { 'conflict-journal-bytes': String(boundsOf('conflict-journal-bytes').most) };
    const config = parseConfig({
      flags,
      env: {},
      file: undefined,
      machine: { hostname: 'h', addresses: [] },
    }) as Config;
    // Strong keyspaces have no conflicts.
    const { length } = DEFAULT_KEYSPACES.filter(({ policy }) => policy !== 'strong');
    expect(config.conflictJournalBytes * length).toBeLessThanOrEqual(heapBytes / 2);
  });

  it('of hint-max-bytes is reached before a Map has more records of fallback replicas than it can hold', SLOW, () => {
    const network = new TestNetwork({ nodes: 3, keyspaces: [SLOPPY] });
    const { hints } = network.node('n1').engine;
    const keyspace = network.keyspace('n1', SLOPPY.db);
    const peer = network.node('n1').cluster.peerOf('n2')!;
    const count = 100_000;
    for (let i = 0; i < count; i++) {
      const key = Buffer.from(i.toString(36));
      const [slot, hash] = [slotOf(key), keyspace.fallbackStore.hashOf(key)];
      keyspace.fallbackStore.putValue(slot, hash, key, new Uint8Array(), i * 4096, 0, Number.POSITIVE_INFINITY);
      hints.keep(keyspace, slot, hash, i * 4096, [peer]);
    }
    const mostRecords = boundsOf('hint-max-bytes').most / (hints.byteLength / count);
    expect(mostRecords).toBeLessThan(2 ** 24);
  });
});
