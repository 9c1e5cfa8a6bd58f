import { describe, expect, it, vi } from 'vitest';
import { stampAt } from '../../../src/cluster/clocks/hybrid-clock.ts';
import { advanced, withoutMember } from '../../../src/cluster/topology/topology.ts';
import { FallbackReplica } from '../../../src/dynamo/hinted-handoff/fallback-replica.ts';
import { SloppyQuorum } from '../../../src/dynamo/hinted-handoff/sloppy-quorum.ts';
import { slotOf } from '../../../src/protocol/redis/slots.ts';
import { SLOW } from '../../support/long.ts';
import { ofType, only, QUORUM, read, SLOPPY, setTo, TestNetwork, valueIn, WRITTEN } from '../test-network.ts';

const KEY = 'k';
const DB = SLOPPY.db;
const GETDEL = { kind: 'delete', returnBefore: true } as const;
const NEVER_SYNC = { intervalMs: Number.MAX_SAFE_INTEGER, timeoutMs: 1 };

/**
 * Five nodes, three of them replicas of `KEY`; `fallbacks` are the other two in the order of the ring. No anti-entropy.
 */
function fiveNodes(options: Partial<ConstructorParameters<typeof TestNetwork>[0]> = {}) {
  const keyspaces = [QUORUM, SLOPPY];
  const network = new TestNetwork({ nodes: 5, keyspaces, antiEntropy: NEVER_SYNC, ...options });
  network.lost = ({ type }) => type.startsWith('sync');
  const replicas = network.replicasOf(KEY, DB) as [string, string, string];
  const slot = slotOf(Buffer.from(KEY));
  const fallbacks = network
    .keyspace('n1', DB)
    .placement.fallbacksOf(slot)
    .map(({ name }) => name) as [string, string];
  return { network, replicas, fallbacks };
}

function keptAt(network: TestNetwork, name: string, key = KEY): string | null | undefined {
  return valueIn(network.keyspace(name, DB).fallbackStore, key);
}

describe('The fallback replicas of a slot', () => {
  it('follow its preference list on the ring, and contain no replica', () => {
    const { network, replicas, fallbacks } = fiveNodes();
    expect(new Set([...replicas, ...fallbacks])).toEqual(new Set(network.nodes.keys()));
  });
});

describe('A write in a sloppy keyspace', () => {
  it('uses no fallback replica while W replicas can be reached', () => {
    const { network, replicas } = fiveNodes();
    network.kill(replicas[2]);
    const outcomes = network.set(replicas[0], KEY, 'v', DB);
    network.settle();
    expect(only(outcomes)).toEqual(WRITTEN);
    expect(network.sent.filter(ofType('fallback'))).toEqual([]);
  });

  it('with two of three replicas down is acknowledged by a fallback replica, which hands it off when they are back', () => {
    const { network, replicas, fallbacks } = fiveNodes();
    network.kill(replicas[1], replicas[2]);
    const outcomes = network.set(replicas[0], KEY, 'v', DB);
    network.settle();
    expect(only(outcomes)).toEqual(WRITTEN);
    expect(network.sent.filter(ofType('fallback')).map(({ to }) => to)).toEqual([fallbacks[0]]);
    expect(keptAt(network, fallbacks[0])).toBe('v');
    expect(network.heldAt(fallbacks[0], KEY, DB)).toBeUndefined();
    // The coordinator loses its memory, so only the fallback replica has the write.
    network.kill(replicas[0]);
    network.bringBack(replicas[1], replicas[2]);
    network.advance(100);
    expect(replicas.slice(1).map(name => network.valueAt(name, KEY, DB))).toEqual(['v', 'v']);
    expect(keptAt(network, fallbacks[0])).toBeUndefined();
    expect(network.node(fallbacks[0]).engine.hints.size).toBe(0);
    expect(network.keyspace(fallbacks[0], DB).fallbackBytes).toBe(0);
  });

  it('in a strict keyspace with two of three replicas down is refused', () => {
    const { network, replicas } = fiveNodes();
    network.kill(replicas[1], replicas[2]);
    expect(only(network.set(replicas[0], KEY, 'v', QUORUM.db))).toEqual({
      status: 'unavailable',
      reason: '1 of 2 replicas are alive',
    });
  });

  it('uses fallback replicas later when replicas do not respond', () => {
    const { network, replicas, fallbacks } = fiveNodes();
    for (const name of replicas.slice(1)) network.node(name).isUp = false;
    const outcomes = network.set(replicas[0], KEY, 'v', DB);
    network.settle();
    expect(outcomes).toEqual([]);
    network.advance(120);
    expect(only(outcomes)).toEqual(WRITTEN);
    expect(keptAt(network, fallbacks[0])).toBe('v');
  });

  it('tries the next fallback replica when the first does not respond', () => {
    const { network, replicas, fallbacks } = fiveNodes();
    network.kill(replicas[1], replicas[2]);
    network.node(fallbacks[0]).isUp = false;
    const outcomes = network.set(replicas[0], KEY, 'v', DB);
    network.advance(220);
    expect(only(outcomes)).toEqual(WRITTEN);
    expect(keptAt(network, fallbacks[1])).toBe('v');
  });

  it('is refused when too few members are alive in all', () => {
    const { network, replicas, fallbacks } = fiveNodes();
    for (const name of [replicas[1], replicas[2], ...fallbacks]) network.kill(name);
    expect(only(network.set(replicas[0], KEY, 'v', DB))).toEqual({
      status: 'unavailable',
      reason: '1 of 2 replicas are alive',
    });
    const { network: other, replicas: all, fallbacks: two } = fiveNodes();
    for (const name of [all[1], all[2], two[0]!]) other.kill(name);
    expect(only(other.set(all[0], KEY, 'v', DB, 3))).toEqual({
      status: 'unavailable',
      reason: '2 of 3 replicas and fallback replicas are alive',
    });
  });

  it('counts each fallback replica once', () => {
    const { network, replicas } = fiveNodes();
    network.kill(replicas[1], replicas[2]);
    network.lost = ({ type, to }) => type === 'fallback' && to === fiveNodes().fallbacks[1];
    const outcomes = network.set(replicas[0], KEY, 'v', DB, 3);
    network.settle({ copies: 3 });
    expect(outcomes).toEqual([]);
  });

  it('is restamped if a fallback replica keeps something newer', () => {
    const { network, replicas, fallbacks } = fiveNodes();
    for (const name of replicas) network.kill(name);
    network.node(fallbacks[0]).wallOffsetMs = 60_000;
    expect(only(network.set(fallbacks[0], KEY, 'ahead', DB, 1))).toEqual(WRITTEN);
    network.bringBack(replicas[0]);
    for (const other of [replicas[0]]) network.cut(fallbacks[0], other);
    network.heal(replicas[0], fallbacks[0]);
    network.hold(({ type }) => type === 'hint');
    const outcomes = network.set(replicas[0], KEY, 'later', DB);
    network.settle();
    expect(only(outcomes)).toEqual(WRITTEN);
    expect(network.node(replicas[0]).counters.restamps).toBe(1);
    network.release();
    network.bringBack(replicas[1], replicas[2]);
    network.advance(200);
    expect(replicas.map(name => network.valueAt(name, KEY, DB))).toEqual(['later', 'later', 'later']);
  });
});

describe('When no replica can be reached', () => {
  it.each([0, 1])('the first reachable fallback replica coordinates, client at fallback replica %d', at => {
    const { network, replicas, fallbacks } = fiveNodes();
    for (const name of replicas) network.kill(name);
    const outcomes = network.set(fallbacks[at]!, KEY, 'v', DB);
    network.settle();
    expect(only(outcomes)).toEqual(WRITTEN);
    expect(fallbacks.map(name => keptAt(network, name))).toEqual(['v', 'v']);
    const { actors } = network.node(fallbacks[0]).engine.context;
    const { fallbackStore } = network.keyspace(fallbacks[0], DB);
    const bytes = Buffer.from(KEY);
    const { dot } = fallbackStore.records.read(fallbackStore.find(slotOf(bytes), fallbackStore.hashOf(bytes), bytes));
    expect(actors.nameOf(dot.actor)).toMatch(new RegExp(`^${fallbacks[0]}\\.`));
    network.bringBack(...replicas);
    network.advance(200);
    expect(replicas.map(name => network.valueAt(name, KEY, DB))).toEqual(['v', 'v', 'v']);
    expect(fallbacks.map(name => keptAt(network, name))).toEqual([undefined, undefined]);
    const found = network.get(fallbacks[0], KEY, DB);
    network.settle();
    expect(only(found)).toEqual(read('v'));
  });

  it('a deletion is kept as a tombstone, and its reply counts only what is kept here', () => {
    const { network, replicas, fallbacks } = fiveNodes();
    const set = network.set(replicas[0], KEY, 'v', DB, 3);
    network.settle();
    expect(only(set)).toEqual(WRITTEN);
    for (const name of replicas) network.kill(name);
    const outcomes = network.del(fallbacks[0], KEY, DB);
    network.settle();
    expect(only(outcomes)).toMatchObject({ status: 'written', applied: false });
    network.bringBack(...replicas);
    network.advance(200);
    expect(replicas.map(name => network.valueAt(name, KEY, DB))).toEqual([null, null, null]);
  });

  it('reads and conditional writes return UNAVAILABLE', () => {
    const { network, replicas, fallbacks } = fiveNodes();
    for (const name of replicas) network.kill(name);
    const unavailable = { status: 'unavailable', reason: '0 of 3 replicas are reachable' };
    expect(only(network.write(fallbacks[0], KEY, setTo('v', { condition: 'absent' }), DB))).toEqual(unavailable);
    expect(only(network.get(fallbacks[0], KEY, DB))).toEqual(unavailable);
  });

  it('a write is refused if the coordinator has no memory to keep it', () => {
    const { network, replicas, fallbacks } = fiveNodes({ hints: { maxBytes: 1 << 20 } });
    for (const name of replicas) network.kill(name);
    const outcomes = network.set(fallbacks[0], KEY, 'x'.repeat(2 << 20), DB, 1);
    expect(only(outcomes)).toMatchObject({ status: 'unavailable', reason: expect.stringContaining('hint-max-bytes') });
    expect(keptAt(network, fallbacks[0])).toBeUndefined();
    expect(only(network.set(fallbacks[0], KEY, 'x', DB, 1))).toEqual(WRITTEN);
  });

  it('a write to a strict keyspace is refused', () => {
    const { network, replicas, fallbacks } = fiveNodes();
    for (const name of replicas) network.kill(name);
    expect(only(network.set(fallbacks[0], KEY, 'v', QUORUM.db)).status).toBe('unavailable');
  });

  it('a node that is asked to coordinate a key of a strict keyspace that it does not hold refuses', () => {
    const { network, replicas, fallbacks } = fiveNodes();
    network.kill(fallbacks[0]);
    network.set(fallbacks[1], KEY, 'v', QUORUM.db);
    const forward = network.sent.find(ofType('forward'))!;
    expect(forward.to).toBe(replicas[0]);
    network.bringBack(fallbacks[0]);
    network.deliverAgain({ ...forward, to: fallbacks[0] });
    expect(network.node(fallbacks[0]).counters.misdirected).toBe(1);
  });
});

describe('DEL in a sloppy keyspace', () => {
  it('deletes even if too few replicas can be reached', () => {
    const { network, replicas } = fiveNodes();
    network.store(replicas[0], KEY, 'v', DB, 3);
    network.kill(replicas[1], replicas[2]);
    const outcomes = network.del(replicas[0], KEY, DB);
    network.settle();
    expect(only(outcomes)).toMatchObject({ status: 'written', applied: true });
    network.bringBack(replicas[1], replicas[2]);
    network.advance(200);
    expect(replicas.map(name => network.valueAt(name, KEY, DB))).toEqual([null, null, null]);
  });
});

describe('GETDEL in a sloppy keyspace', () => {
  it('deletes nothing if it cannot return the value', () => {
    const { network, replicas, fallbacks } = fiveNodes();
    network.store(replicas[0], KEY, 'v', DB, 3);
    network.kill(replicas[0], replicas[1]);
    const few = network.write(replicas[2], KEY, GETDEL, DB);
    network.kill(replicas[2]);
    const none = network.write(fallbacks[0], KEY, GETDEL, DB);
    network.advance(1_000);
    expect([only(few), only(none)]).toMatchObject([{ status: 'unavailable' }, { status: 'unavailable' }]);
    network.bringBack(...replicas);
    const outcomes = network.write(fallbacks[0], KEY, GETDEL, DB);
    network.settle();
    expect(only(outcomes)).toEqual({ status: 'written', applied: true, before: 'v' });
    expect(replicas.map(name => network.valueAt(name, KEY, DB))).toEqual([null, null, null]);
  });
});

describe('A DEL in a sloppy keyspace of a key that no replica has', () => {
  it('wins over an earlier write that a fallback replica has yet to hand off', () => {
    const { network, replicas } = fiveNodes();
    for (const name of replicas) network.kill(name);
    network.hold(ofType('hint'));
    const fallback = [...network.nodes.keys()].find(name => !replicas.includes(name))!;
    const fallbackStore = network.set(fallback, KEY, 'v', DB, 1);
    network.settle();
    expect(only(fallbackStore)).toEqual(WRITTEN);
    network.bringBack(...replicas);
    network.advance(5);
    const outcomes = network.del(replicas[0], KEY, DB);
    network.settle();
    expect(only(outcomes)).toMatchObject({ status: 'written', applied: false });
    network.release();
    network.advance(1_000);
    expect(replicas.map(name => network.valueAt(name, KEY, DB))).toEqual([null, null, null]);
  });
});

describe('A fallback replica', () => {
  it('has handoff work left while it keeps a record for others', () => {
    const { network, replicas, fallbacks } = fiveNodes();
    network.kill(replicas[1], replicas[2]);
    network.store(replicas[0], KEY, 'v', DB);
    const leftovers = () => network.node(fallbacks[0]).cluster.progress().leftovers;
    expect(leftovers()).toBe(1);
    network.bringBack(replicas[1], replicas[2]);
    network.advance(1_000);
    expect(leftovers()).toBe(0);
  });

  it.each([
    ['W replicas have', SLOPPY.write],
    ['a majority has, if the client asked for more than W,', 'one'],
  ] as const)(
    'that leaves the cluster stays until %s its records, even with another replica down',
    SLOW,
    (_, write) => {
      const keyspaces = [QUORUM, { ...SLOPPY, write }];
      const { network, replicas, fallbacks } = fiveNodes({ keyspaces, hints: { maxAgeMs: 10_000 } });
      network.kill(replicas[1], replicas[2]);
      network.store(replicas[0], KEY, 'v', DB, 'quorum');
      const leave = withoutMember(network.topology, fallbacks[0], false);
      const steps = [leave, advanced(leave), advanced(advanced(leave))];
      for (const topology of steps) network.adopt(topology, [replicas[0], ...fallbacks]);
      const { cluster } = network.node(fallbacks[0]);
      const leftovers = () => cluster.progress().leftovers;
      expect([cluster.topology.departing.length, leftovers()]).toEqual([1, 1]);
      network.advance(25_000);
      expect([leftovers(), keptAt(network, fallbacks[0])]).toEqual([1, 'v']);
      for (const topology of steps) network.adopt(topology, [replicas[2]]);
      network.bringBack(replicas[2]);
      network.advance(1_000);
      expect([leftovers(), network.valueAt(replicas[2], KEY, DB)]).toEqual([0, 'v']);
    },
  );

  it('without free memory does not respond, and drops nothing that it has acknowledged', () => {
    const { network, replicas, fallbacks } = fiveNodes({ hints: { maxBytes: 1 << 20 } });
    network.kill(replicas[1], replicas[2]);
    const large = 'x'.repeat(600_000);
    const first = network.set(replicas[0], KEY, large, DB);
    const second = network.set(replicas[0], `{${KEY}}2`, large, DB);
    network.advance(300);
    expect([only(first), only(second)]).toEqual([WRITTEN, WRITTEN]);
    expect(fallbacks.map(name => [keptAt(network, name), keptAt(network, name, `{${KEY}}2`)])).toEqual([
      [large, undefined],
      [undefined, large],
    ]);
    const third = network.set(replicas[0], `{${KEY}}3`, large, DB);
    network.advance(600);
    expect(only(third).status).toBe('unavailable');
    expect(network.node(fallbacks[0]).counters.hintsOverflowed).toBeGreaterThan(0);
    const logged = network.logged.filter(
      ({ node, event }) => node === fallbacks[0] && event.startsWith('hint-max-bytes is reached'),
    );
    expect(logged.map(({ fields }) => fields)).toEqual([{ keyspace: 'sloppy' }]);
  });

  it('that crashes loses only what it alone had', () => {
    const { network, replicas, fallbacks } = fiveNodes();
    network.kill(replicas[1], replicas[2]);
    network.store(replicas[0], KEY, 'v', DB);
    network.kill(fallbacks[0]);
    network.bringBack(replicas[1], replicas[2]);
    network.advance(200);
    expect(replicas.map(name => network.valueAt(name, KEY, DB))).toEqual(['v', 'v', 'v']);
  });

  it('keeps a record beyond hint-max-age while fewer than W replicas have it, and then hands it to the others, too', () => {
    const { network, replicas, fallbacks } = fiveNodes({ hints: { maxAgeMs: 10_000 } });
    network.kill(replicas[1], replicas[2]);
    network.store(replicas[0], KEY, 'v', DB);
    network.advance(25_000);
    expect(keptAt(network, fallbacks[0])).toBe('v');
    network.bringBack(replicas[1]);
    network.advance(1_000);
    expect(network.valueAt(replicas[1], KEY, DB)).toBe('v');
    expect(network.node(fallbacks[0]).engine.hints.size).toBe(1);
    network.bringBack(replicas[2]);
    network.advance(1_000);
    expect(network.valueAt(replicas[2], KEY, DB)).toBe('v');
    expect(keptAt(network, fallbacks[0])).toBeUndefined();
    expect(network.node(fallbacks[0]).engine.hints.size).toBe(0);
    expect(network.node(fallbacks[0]).counters.hintsExpired).toBe(0);
  });

  it('loses no acknowledged write though all replicas are down for longer than hint-max-age', () => {
    const { network, replicas, fallbacks } = fiveNodes({ hints: { maxAgeMs: 10_000 } });
    for (const name of replicas) network.kill(name);
    const outcomes = network.set(fallbacks[0], KEY, 'v', DB);
    network.settle();
    expect(only(outcomes)).toEqual(WRITTEN);
    network.advance(12_000);
    network.bringBack(...replicas);
    network.advance(1_000);
    const found = network.get(replicas[0], KEY, DB);
    network.settle();
    expect(only(found)).toEqual(read('v'));
  });

  it('drops a record at hint-max-age once only one replica lacks it', () => {
    const { network, replicas, fallbacks } = fiveNodes({ hints: { maxAgeMs: 10_000 } });
    for (const name of replicas) network.kill(name);
    network.store(fallbacks[0], KEY, 'v', DB);
    network.bringBack(replicas[0], replicas[1]);
    network.advance(5_000);
    const isKept = () => fallbacks.map(name => network.keyspace(name, DB).fallbackBytes > 0);
    expect(isKept()).toEqual([true, true]);
    network.advance(12_000);
    expect(isKept()).toEqual([false, false]);
  });

  it('keeps a record while its slot moves, because the W nodes that have it may not all be owners in the end', () => {
    const { network, replicas, fallbacks } = fiveNodes({ hints: { maxAgeMs: 10_000 } });
    const [next, last] = fallbacks;
    for (const name of [...replicas, next]) network.kill(name);
    expect(only(network.set(last, KEY, 'v', DB, 1))).toEqual(WRITTEN);
    network.adopt(withoutMember(network.topology, replicas[2], false), [replicas[2], next, last]);
    network.bringBack(replicas[2], next);
    network.advance(15_000);
    expect([replicas[2], next].map(name => network.valueAt(name, KEY, DB))).toEqual(['v', 'v']);
    expect(keptAt(network, last)).toBe('v');
  });

  it('refuses requests of another epoch, for an unknown keyspace, and for a slot that it is a replica of', () => {
    const { network, replicas, fallbacks } = fiveNodes();
    network.kill(replicas[1], replicas[2]);
    network.hold(ofType('fallback'));
    network.store(replicas[0], KEY, 'v', DB);
    const request = network.sent.find(ofType('fallback'))!;
    network.deliverAgain({ ...request, to: replicas[0], from: fallbacks[0] });
    for (const [at, byte] of [
      [12, 7],
      [17, 9],
    ] as const) {
      const bytes = Buffer.from(request.bytes);
      bytes[at] = byte;
      network.deliverAgain({ ...request, bytes });
    }
    expect(network.node(replicas[0]).counters.misdirected).toBe(1);
    expect(network.node(fallbacks[0]).counters.misdirected).toBeGreaterThan(0);
  });

  it('refuses requests for a keyspace that is strict here, even if the coordinator considers it sloppy', () => {
    const { network, replicas, fallbacks } = fiveNodes();
    const asker = vi.spyOn(SloppyQuorum.prototype, 'mayUseFallbacks').mockReturnValue(true);
    network.kill(replicas[1], replicas[2]);
    const outcomes = network.set(replicas[0], KEY, 'v', QUORUM.db);
    network.settle();
    asker.mockRestore();
    expect(outcomes).toEqual([]);
    expect([network.keyspace(fallbacks[0]).fallbackBytes, network.node(fallbacks[0]).engine.hints.size]).toEqual([
      0, 0,
    ]);
    expect(network.node(fallbacks[0]).counters.misdirected).toBeGreaterThan(0);
  });

  it(
    'reassigns its records after a change of the ring in steps, and reports their lowest timestamp to barriers meanwhile',
    SLOW,
    () => {
      const { network, replicas, fallbacks } = fiveNodes({ hints: { maxBytes: 16 << 20 } });
      for (const name of replicas) network.kill(name);
      const keys = Array.from({ length: 2_500 }, (_, i) => `{${KEY}}${i}`);
      for (const key of keys) expect(only(network.set(fallbacks[0], key, 'v', DB, 1))).toEqual(WRITTEN);
      const { cluster, engine } = network.node(fallbacks[0]);
      const least = engine.coordinator.minUndeliveredStamp();
      // The fallback replica now owns the slot, and a former owner is gone.
      const merge = withoutMember(network.topology, replicas[2], true);
      for (const topology of [merge, advanced(merge), advanced(advanced(merge))])
        network.adopt(topology, [fallbacks[0], fallbacks[1]]);
      const written = () => keys.filter(key => network.valueAt(fallbacks[0], key, DB) === 'v').length;
      expect([written(), engine.hints.holdsFallbackRecords]).toEqual([0, true]);
      cluster.tick();
      expect([written(), engine.hints.holdsFallbackRecords]).toEqual([1_000, true]);
      expect(keys.filter(key => keptAt(network, fallbacks[0], key) === 'v')).toHaveLength(1_500);
      expect(engine.coordinator.minUndeliveredStamp()).toBe(least);
      for (let i = 0; i < 3; i++) cluster.tick();
      // As an ordinary replica it still owes the records to the two other owners.
      expect([written(), engine.hints.holdsFallbackRecords, engine.hints.size]).toEqual([2_500, false, 2 * 2_500]);
      expect(network.keyspace(fallbacks[0], DB).fallbackBytes).toBe(0);
      expect(engine.coordinator.minUndeliveredStamp()).toBe(Number.POSITIVE_INFINITY);
    },
  );

  it('hands its records to the new owners after a change of the ring, and frees their memory', SLOW, () => {
    const { network, replicas, fallbacks } = fiveNodes();
    const [next, last] = fallbacks;
    for (const name of [...replicas, next]) network.kill(name);
    expect(only(network.set(last, KEY, 'v', DB, 1))).toEqual(WRITTEN);
    const merge = withoutMember(network.topology, replicas[2], true);
    const owners = [replicas[0], replicas[1], next];
    for (const topology of [merge, advanced(merge), advanced(advanced(merge))])
      network.adopt(topology, [...owners, last]);
    expect(network.replicasOf(KEY, DB).toSorted()).toEqual(owners.toSorted());
    network.advance(100);
    expect(keptAt(network, last)).toBe('v');
    network.bringBack(...owners);
    network.advance(100);
    expect(owners.map(name => network.valueAt(name, KEY, DB))).toEqual(['v', 'v', 'v']);
    expect(network.keyspace(last, DB).fallbackStore.memory.reservedBytes).toBe(0);
  });

  it('keeps a record until every owner has it, though the ring changes during a handoff', () => {
    const { network, replicas, fallbacks } = fiveNodes();
    network.kill(replicas[1], replicas[2]);
    network.store(replicas[0], KEY, 'v', DB);
    network.hold(ofType('hinted'));
    network.bringBack(replicas[1]);
    network.advance(100);
    const merge = withoutMember(network.topology, fallbacks[1], true);
    network.adopt(merge, [replicas[0], replicas[1], fallbacks[0]]);
    network.advance(100);
    network.release();
    network.advance(100);
    expect(network.valueAt(replicas[1], KEY, DB)).toBe('v');
    expect(keptAt(network, fallbacks[0])).toBe('v');
  });

  it('reports the lowest timestamp that it keeps', () => {
    const { network, replicas, fallbacks } = fiveNodes();
    network.kill(replicas[1], replicas[2]);
    const least = () => network.node(fallbacks[0]).engine.coordinator.minUndeliveredStamp();
    network.set(replicas[0], KEY, 'v', DB);
    const { dot } = network.heldAt(replicas[0], KEY, DB)!;
    network.settle();
    network.store(replicas[0], `{${KEY}}2`, 'v', DB);
    expect(least()).toBe(dot.stamp);
    network.bringBack(replicas[1], replicas[2]);
    network.advance(200);
    expect(least()).toBe(Number.POSITIVE_INFINITY);
  });

  it('whose disk refuses writes does not respond, and the next one is tried', () => {
    const { network, replicas, fallbacks } = fiveNodes({ keyspaces: [QUORUM, { ...SLOPPY, durability: 'batched' }] });
    network.kill(replicas[1], replicas[2]);
    network.node(fallbacks[0]).disk.refusal = 'MISCONF full';
    const outcomes = network.set(replicas[0], KEY, 'v', DB);
    network.settle();
    expect(outcomes).toEqual([]);
    network.advance(100);
    expect(only(outcomes)).toEqual(WRITTEN);
    expect(fallbacks.map(name => keptAt(network, name))).toEqual([undefined, 'v']);
    expect(network.node(fallbacks[0]).engine.hints.holdsFallbackRecords).toBe(false);
  });

  it.each([0, 1000])(
    'that has confirmed a timestamp refuses older requests, and the write is restamped (%i below)',
    below => {
      const { network, replicas, fallbacks } = fiveNodes();
      network.kill(replicas[1], replicas[2]);
      network.hold(ofType('fallback'));
      const outcomes = network.set(replicas[0], KEY, 'v', DB);
      const { dot } = network.heldAt(replicas[0], KEY, DB)!;
      network.settle();
      network.node(fallbacks[0]).engine.fallback.confirm(dot.stamp + below);
      network.release();
      expect(only(outcomes)).toEqual(WRITTEN);
      expect(network.heldAt(replicas[0], KEY, DB)!.dot.stamp).toBeGreaterThan(dot.stamp + below);
      expect(keptAt(network, fallbacks[0])).toBe('v');
    },
  );

  it("that has confirmed a timestamp gives its clients' writes greater ones", () => {
    const { network, replicas, fallbacks } = fiveNodes();
    for (const name of replicas) network.kill(name);
    const { coordinator, context, fallback } = network.node(fallbacks[0]).engine;
    const ahead = stampAt(context.clock.wallMs() + 1000);
    fallback.confirm(ahead);
    network.set(fallbacks[0], KEY, 'v', DB);
    expect(coordinator.minUndeliveredStamp()).toBe(ahead + 1);
  });

  it('that has confirmed a timestamp does not acknowledge an EXPIRE of an older value', () => {
    const { network, replicas, fallbacks } = fiveNodes();
    network.store(replicas[0], KEY, 'v', DB, 3);
    network.kill(replicas[1], replicas[2]);
    const { dot } = network.heldAt(replicas[0], KEY, DB)!;
    for (const name of fallbacks) network.node(name).engine.fallback.confirm(dot.stamp + 1);
    const keyspace = network.keyspace(replicas[0], DB);
    const { engine } = network.node(replicas[0]);
    const outcomes: unknown[] = [];
    const mutation = { kind: 'expire', atMs: Number.MAX_SAFE_INTEGER, condition: 'always' } as const;
    const key = Buffer.from(KEY);
    const operation = { kind: 'write', db: DB, slot: slotOf(key), key, mutation, need: 2, readNeed: 1 } as const;
    engine.forwarder.run(keyspace, operation, { complete: outcome => outcomes.push(outcome.status) });
    network.advance(600);
    expect(outcomes).toEqual(['unavailable']);
  });
});

describe('A planted bug: fallback replicas that count towards a strict W', () => {
  it('acknowledges a write that no second replica holds', () => {
    const planted = [SloppyQuorum, FallbackReplica].map(({ prototype }) =>
      vi.spyOn(prototype, 'mayUseFallbacks').mockReturnValue(true),
    );
    const { network, replicas } = fiveNodes();
    network.kill(replicas[1], replicas[2]);
    const outcomes = network.set(replicas[0], KEY, 'v', QUORUM.db);
    network.settle();
    for (const bug of planted) bug.mockRestore();
    expect(only(outcomes)).toEqual(WRITTEN);
  });
});
