import { describe, expect, it } from 'vitest';
import { SLOW } from '../../support/long.ts';
import { COLLECTOR, EVENTUAL, ofType, QUORUM, read, SLOPPY, TestNetwork } from '../test-network.ts';

const OK = { state: 'ok', offsetMs: 0, latestMs: 0 } as const;

/** Three nodes. The clock of n3 is ahead, which only the other two know. */
function network(aheadMs: number): TestNetwork {
  const nodes = new TestNetwork({ nodes: 3, keyspaces: [EVENTUAL, QUORUM] });
  for (const name of ['n1', 'n2']) nodes.node(name).engine.context.clock.judged(OK, 0);
  nodes.node('n3').wallOffsetMs = aheadMs;
  return nodes;
}

const held = (nodes: TestNetwork, name: string) => nodes.node(name).engine.context.quarantine;

/** n3 has set an expiry with a timestamp one minute ahead, for a value that all three nodes hold. */
function withExpiryAhead(): TestNetwork {
  const nodes = network(0);
  nodes.set('n1', 'k', 'v', 0);
  nodes.settle();
  nodes.node('n3').wallOffsetMs = 60_000;
  nodes.write('n3', 'k', { kind: 'expire', atMs: Number.MAX_SAFE_INTEGER, condition: 'always' }, 0);
  nodes.settle();
  return nodes;
}

describe('The quarantine', () => {
  it('releases a record when it is due', () => {
    const nodes = network(6_000);
    nodes.set('n3', 'k', 'v', 0);
    nodes.advance(1_000);
    expect([held(nodes, 'n1').size, nodes.valueAt('n1', 'k', 0)]).toEqual([1, undefined]);
    nodes.advance(3_500);
    expect([held(nodes, 'n1').size, nodes.valueAt('n1', 'k', 0)]).toEqual([0, 'v']);
  });

  it('accepts no record within the allowed drift', () => {
    const nodes = network(1_900);
    nodes.set('n3', 'k', 'v', 0);
    nodes.settle();
    expect(nodes.valueAt('n1', 'k', 0)).toBe('v');
  });

  it('keeps the newest record of a key, and drops one key or all', () => {
    const nodes = network(60_000);
    for (const value of ['a', 'b', 'c']) nodes.set('n3', 'k', value, 0);
    nodes.set('n3', 'q', 'd', 0);
    nodes.settle();
    const records = [...held(nodes, 'n1').list()].map(({ key, record }) => `${key} ${record.value}`);
    expect(records).toEqual(['k c', 'q d']);
    expect([held(nodes, 'n1').drop(0, Buffer.from('k')), held(nodes, 'n1').drop(0, Buffer.from('k'))]).toEqual([1, 0]);
    held(nodes, 'n1').clear();
    expect(held(nodes, 'n1').size).toBe(0);
  });

  it('does not restore a deleted key when an expiry of its value is due', SLOW, () => {
    const nodes = withExpiryAhead();
    expect(held(nodes, 'n1').size).toBe(1);
    nodes.node('n3').wallOffsetMs = 0;
    nodes.del('n1', 'k', 0);
    nodes.settle();
    nodes.kill('n3');
    nodes.restartEmpty('n3');
    const held3 = () => ['n1', 'n2', 'n3'].map(name => nodes.valueAt(name, 'k', 0));
    nodes.advance(2 * COLLECTOR.intervalMs);
    expect(held3()).toEqual([undefined, undefined, undefined]);
    nodes.advance(60_000);
    expect(held(nodes, 'n1').size).toBe(0);
    expect(held3()).toEqual([undefined, undefined, undefined]);
  });

  it('applies an expiry to its value when it is due', () => {
    const nodes = withExpiryAhead();
    nodes.kill('n3');
    expect(nodes.heldAt('n1', 'k', 0)?.expiry).toBeUndefined();
    nodes.advance(60_000);
    expect(nodes.heldAt('n1', 'k', 0)?.expiry?.atMs).toBe(Number.MAX_SAFE_INTEGER);
  });

  it('counts the records that it refuses at its limit', SLOW, () => {
    const nodes = network(3_600_000);
    for (let i = 0; i < 4_100; i++) nodes.set('n3', `k${i}`, 'v', 0);
    nodes.settle();
    expect(held(nodes, 'n1').size).toBe(4_096);
    expect(held(nodes, 'n1').overflowed).toBeGreaterThanOrEqual(4);
  });

  it('holds hints and records from anti-entropy, which do not count as delivered', () => {
    const nodes = network(3_600_000);
    nodes.cut('n1', 'n3');
    nodes.set('n3', 'k', 'v', 0);
    nodes.settle();
    nodes.heal('n1', 'n3');
    nodes.advance(12_000);
    expect(nodes.valueAt('n1', 'k', 0)).toBeUndefined();
    expect(nodes.node('n3').counters.hintsReplayed).toBe(0);
  });

  it('has a limit in bytes, too', () => {
    const nodes = network(3_600_000);
    for (let i = 0; i < 20; i++) nodes.set('n3', `k${i}`, 'v'.repeat(1 << 20), 0);
    // The writes wait for acknowledgements, until their replicas count as stalled.
    nodes.advance(4_000);
    expect([held(nodes, 'n1').size, held(nodes, 'n1').overflowed]).toEqual([15, 5]);
  });

  it('keeps a fallback replica from storing and acknowledging future-dated records', () => {
    const nodes = new TestNetwork({ nodes: 5, keyspaces: [SLOPPY] });
    const [coordinator, second, third] = nodes.replicasOf('k', SLOPPY.db) as [string, string, string];
    for (const { name, engine } of nodes.nodes.values()) if (name !== coordinator) engine.context.clock.judged(OK, 0);
    nodes.node(coordinator).wallOffsetMs = 3_600_000;
    for (const name of [second, third]) nodes.kill(name);
    const outcomes = nodes.set(coordinator, 'k', 'ahead', SLOPPY.db);
    nodes.advance(600);
    expect(outcomes).toMatchObject([{ status: 'unavailable' }]);
    expect(nodes.sent.filter(ofType('fallback')).length).toBeGreaterThan(0);
    for (const { name, engine } of nodes.nodes.values()) if (name !== coordinator) expect(engine.hints.size).toBe(0);
  });

  it('cannot be bypassed by a barrier: no node confirms a timestamp from the future or advances its clock to it', () => {
    const nodes = new TestNetwork({ nodes: 3, keyspaces: [QUORUM], antiEntropy: { intervalMs: 3_600_000 } });
    const first = nodes.replicasOf('k')[0]!;
    const others = ['n1', 'n2', 'n3'].filter(name => name !== first);
    nodes.set(first, 'k', 'v');
    nodes.settle();
    nodes.del(first, 'k');
    nodes.settle();
    for (const name of others) nodes.node(name).engine.context.clock.judged(OK, 0);
    nodes.node(first).wallOffsetMs = 3_600_000;
    nodes.set(first, 'another', 'ahead');
    nodes.advance(COLLECTOR.intervalMs + 1_000);
    expect(nodes.sent.filter(ofType('barrier')).length).toBeGreaterThan(0);
    for (const name of others) {
      const { clock, stamps } = nodes.node(name).engine.context;
      expect(clock.aheadMs(stamps.last)).toBeLessThan(2_000);
    }
  });

  it('lets the quorum of the other nodes continue without following the clock that is ahead', () => {
    const nodes = network(3_600_000);
    nodes.set('n3', 'k', 'ahead');
    nodes.advance(600);
    const outcomes = nodes.set('n1', 'k', 'good');
    nodes.advance(40);
    expect(outcomes).toEqual([{ status: 'written', applied: true, before: undefined }]);
    const got = nodes.get('n2', 'k');
    nodes.advance(200);
    expect(got).toEqual([read('good')]);
    const { clock, stamps } = nodes.node('n1').engine.context;
    expect(clock.aheadMs(stamps.last)).toBeLessThan(2_000);
    expect(nodes.node('n1').counters.restamps).toBe(0);
  });
});
