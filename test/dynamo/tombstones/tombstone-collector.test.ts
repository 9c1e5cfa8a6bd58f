import { describe, expect, it } from 'vitest';
import { COLLECTOR, ofType, TestNetwork } from '../test-network.ts';

/**
 * A cluster in which time passes only for the first replica of a deleted key, and the number of tombstone requests that
 * it then sends.
 */
function collecting(nodes = 3) {
  const network = new TestNetwork({ nodes });
  const [first] = network.replicasOf('k') as [string];
  network.store(first, 'k', 'v');
  network.del(first, 'k');
  network.settle();
  const { engine, counters } = network.node(first);
  const askedAfter = (ms: number) => {
    network.sent.length = 0;
    network.nowMs += ms;
    engine.collector.tick();
    network.settle();
    return network.sent.filter(ofType('collect')).length;
  };
  const untilDueMs = COLLECTOR.intervalMs - network.nowMs;
  return { network, first, counters, askedAfter, untilDueMs };
}

describe('The collector of tombstones', () => {
  it('queries both other replicas in each round, retries every second, and gives up after 30 s', () => {
    const { network, counters, askedAfter, untilDueMs } = collecting();
    network.lost = ofType('collectReply');
    expect([untilDueMs - 1, 1].map(askedAfter)).toEqual([0, 2]);
    expect([999, 1, 999, 1].map(askedAfter)).toEqual([0, 2, 0, 2]);
    expect([askedAfter(7_999), counters.tombstonesProposed]).toEqual([2, 1]);
    expect([askedAfter(1), counters.tombstonesProposed, askedAfter(1_000)]).toEqual([2, 2, 4]);
    expect([askedAfter(18_999), counters.tombstonesProposed]).toEqual([6, 3]);
    expect([askedAfter(1_000), counters.tombstonesProposed]).toEqual([4, 3]);
  });

  it('abandons only the batches that involve a replica whose link breaks', () => {
    const { network, first, askedAfter, untilDueMs } = collecting(4);
    const [, second] = network.replicasOf('k') as [string, string];
    const [outsider] = network.othersThan('k') as [string];
    network.lost = ofType('collectReply');
    expect(askedAfter(untilDueMs)).toBe(2);
    const breakLink = (name: string) => {
      network.cut(first, name);
      network.heal(first, name);
      return askedAfter(1_000);
    };
    expect([breakLink(outsider), breakLink(second), askedAfter(COLLECTOR.intervalMs - 2_000)]).toEqual([2, 0, 2]);
  });

  it('begins no round while a member is down', () => {
    const { network, first, askedAfter, untilDueMs } = collecting();
    const [, second] = network.replicasOf('k') as [string, string];
    network.cut(first, second);
    expect(askedAfter(untilDueMs)).toBe(0);
    network.heal(first, second);
    expect([askedAfter(COLLECTOR.intervalMs - 1), askedAfter(1)]).toEqual([0, 4]);
  });
});
