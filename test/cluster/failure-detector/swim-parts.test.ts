import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { LocalHealth } from '../../../src/cluster/failure-detector/local-health.ts';
import {
  compareMembers,
  eventsBetween,
  type MemberState,
  type MemberStatus,
} from '../../../src/cluster/failure-detector/member.ts';
import { ProbeOrder } from '../../../src/cluster/failure-detector/probe-order.ts';
import { RumorQueue } from '../../../src/cluster/failure-detector/rumor-queue.ts';
import { Suspicion, suspicionTimeoutMs } from '../../../src/cluster/failure-detector/suspicion.ts';
import { memberOf, parseSwimMessage, rumorOf } from '../../../src/cluster/failure-detector/swim-messages.ts';
import { LAN_TIMINGS, minSuspicionMs, retransmitLimit } from '../../../src/cluster/failure-detector/swim-options.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { identityOf } from '../../../src/sim/measurements/membership-network.ts';

describe('The suspicion timeout', () => {
  it.each([
    // Confirmations, expected, min, max, timeout. The values are those of memberlist's suspicion_test.go, without the
    // elapsed time.
    [0, 3, 2_000, 30_000, 30_000],
    [1, 3, 2_000, 30_000, 16_000],
    [2, 3, 2_000, 30_000, 7_810],
    [3, 3, 2_000, 30_000, 2_000],
    [4, 3, 2_000, 30_000, 2_000],
    [5, 3, 2_000, 30_000, 2_000],
    [0, 0, 2_000, 30_000, 2_000],
    [0, 1, 2_000, 30_000, 30_000],
    [1, 1, 2_000, 30_000, 2_000],
  ])('with %i of %i confirmations between %i and %i ms is %i ms', (confirmations, expected, min, max, timeout) => {
    expect(suspicionTimeoutMs(confirmations, expected, min, max)).toBe(timeout);
  });

  it('counts each witness once, and not the first accuser', () => {
    const suspicion = new Suspicion(1_000, ['a']);
    expect(suspicion.deadlineMs(1, 100, 900)).toBe(1_900);
    expect(suspicion.confirm('a')).toBe(false);
    expect(suspicion.deadlineMs(1, 100, 900)).toBe(1_900);
    expect(suspicion.confirm('b')).toBe(true);
    expect(suspicion.deadlineMs(1, 100, 900)).toBe(1_100);
  });

  it('notifies the suspect three times before the minimum has passed', () => {
    const suspicion = new Suspicion(1_000, ['a']);
    const asked: number[] = [];
    for (let nowMs = 1_000; nowMs < 2_000; nowMs += 5)
      if (suspicion.isTimeToNotify(nowMs, 800)) asked.push(nowMs - 1_000);
    expect(asked).toEqual([400, 600, 700]);
  });

  it.each([
    [2, 2_800],
    [3, 2_800],
    [5, 2_900],
    [20, 3_000],
    [100, 3_100],
  ])('of %i nodes is at least %i ms', (members, ms) => {
    expect(minSuspicionMs(LAN_TIMINGS, members)).toBe(ms);
  });
});

describe('A rumor', () => {
  it.each([
    [1, 2],
    [3, 3],
    [9, 4],
    [99, 8],
    [999, 12],
  ])('in a cluster of %i is passed on %i times', (members, times) => {
    expect(retransmitLimit(LAN_TIMINGS, members)).toBe(times);
  });

  it('that was passed on least often goes first, and ends at the limit', () => {
    const queue = new RumorQueue();
    queue.add('a');
    queue.markSent(queue.next(8), 2);
    queue.add('b');
    expect(queue.next(1)).toEqual(['b']);
    queue.markSent(queue.next(8), 2);
    expect(queue.next(8)).toEqual(['b']);
    queue.add('b');
    queue.markSent(['b', 'stranger'], 2);
    queue.markSent(['b'], 2);
    expect(queue.size).toBe(0);
  });
});

describe('Local health', () => {
  it('stays between 0 and its maximum', () => {
    const health = new LocalHealth(8);
    health.add(-1);
    expect(health.multiplier).toBe(1);
    health.add(20);
    expect([health.score, health.multiplier]).toEqual([8, 9]);
    health.add(-3);
    expect(health.score).toBe(5);
  });
});

describe('The probe order', () => {
  const names = ['a', 'b', 'c', 'd', 'e'];

  it('contains every member once in each pass, in a new order each time', () => {
    const order = new ProbeOrder(new SeededRandom(1));
    order.setNames(names);
    const passes = Array.from({ length: 20 }, () => names.map(() => order.next(() => true)!));
    for (const pass of passes) expect([...pass].sort()).toEqual(names);
    expect(new Set(passes.map(pass => pass.join())).size).toBeGreaterThan(10);
  });

  it('starts with a member that was put first, once', () => {
    const order = new ProbeOrder(new SeededRandom(1));
    order.setNames(names);
    order.putFirst('d');
    order.putFirst('stranger');
    expect(order.next(() => true)).toBe('d');
    const pass = Array.from({ length: 4 }, () => order.next(() => true));
    expect(new Set(pass).size).toBe(4);
  });

  it('skips members that may not be probed, and ends if none is left', () => {
    const order = new ProbeOrder(new SeededRandom(1));
    order.setNames(names);
    for (let i = 0; i < 10; i++) expect(['a', 'e']).toContain(order.next(name => name === 'a' || name === 'e'));
    expect(order.next(() => false)).toBeUndefined();
    expect(order.sample(3, () => true)).toHaveLength(3);
    expect(new Set(order.sample(9, () => true)).size).toBe(5);
  });
});

const status = fc.constantFrom<MemberStatus>('alive', 'suspect', 'dead', 'left');
const anyState: fc.Arbitrary<MemberState> = fc
  .record({
    actor: fc.constantFrom('n.1', 'n.2'),
    bootNumber: fc.nat(2),
    incarnation: fc.nat(2),
    status,
    rebuilding: fc.boolean(),
    clockOff: fc.boolean(),
  })
  .map(fields => ({ name: 'n', identity: identityOf('n', fields.actor), ...fields }));

describe('The states of a member', () => {
  it('are totally ordered', async () => {
    await fc.assert(
      fc.property(anyState, anyState, anyState, (a, b, c) => {
        expect(Math.sign(compareMembers(a, b))).toBe(-Math.sign(compareMembers(b, a)) + 0);
        if (compareMembers(a, b) <= 0 && compareMembers(b, c) <= 0) expect(compareMembers(a, c)).toBeLessThanOrEqual(0);
      }),
    );
  });

  it('are decoded from a rumor as they were encoded', async () => {
    await fc.assert(
      fc.property(anyState, member => {
        const { clusterId } = member.identity;
        const message = { type: 'gossip', rumours: [rumorOf(member, ['w'])] };
        const parsed = parseSwimMessage(JSON.parse(JSON.stringify(message)));
        expect(parsed).toEqual(message);
        if (parsed?.type === 'gossip') expect(memberOf(parsed.rumours[0]!, clusterId)).toEqual(member);
      }),
    );
  });

  it('lead to the events that a routing table needs', () => {
    const alive: MemberState = {
      name: 'n',
      actor: 'n.1',
      bootNumber: 1,
      incarnation: 0,
      status: 'alive',
      identity: identityOf('n', 'n.1'),
      rebuilding: false,
      clockOff: false,
    };
    const unknown: MemberState = { ...alive, actor: '', bootNumber: 0, status: 'unknown' };
    const restarted: MemberState = { ...alive, actor: 'n.2', bootNumber: 2 };
    expect(eventsBetween(unknown, alive)).toEqual(['alive']);
    expect(eventsBetween(unknown, { ...alive, status: 'dead' })).toEqual(['dead']);
    expect(eventsBetween(alive, { ...alive, status: 'suspect' })).toEqual(['suspect']);
    expect(eventsBetween({ ...alive, status: 'dead' }, { ...alive, incarnation: 1 })).toEqual(['alive']);
    expect(eventsBetween(alive, { ...alive, incarnation: 1 })).toEqual([]);
    expect(eventsBetween(alive, { ...alive, incarnation: 1, rebuilding: true })).toEqual(['changed']);
    expect(eventsBetween({ ...alive, status: 'dead' }, restarted)).toEqual(['restarted']);
    expect(eventsBetween(alive, { ...restarted, status: 'suspect' })).toEqual(['restarted', 'suspect']);
  });
});

describe('A SWIM message', () => {
  it('that is malformed is rejected', () => {
    const rumor = ['n', 'n.1', 1, 0, 0, 0, 'h', 1, 'h', 2, 'z', 1, []];
    const withField = (index: number, value: unknown) => ({
      type: 'gossip',
      rumours: [rumor.with(index, value as never)],
    });
    expect(parseSwimMessage({ type: 'gossip', rumours: [rumor] })).toBeDefined();
    const garbage: unknown[] = [
      undefined,
      null,
      'ping',
      [],
      {},
      { type: 'ping', rumours: [] },
      { type: 'ping', seq: -1, rumours: [] },
      { type: 'ping', seq: 2 ** 32, rumours: [] },
      { type: 'ping', seq: 1 },
      { type: 'ack', seq: 1, rumours: [] },
      { type: 'ack', seq: 1, wallMs: -1, latestMs: 0, rumours: [] },
      { type: 'ack', seq: 1, wallMs: 0, latestMs: -1, rumours: [] },
      { type: 'ping', seq: 1, rumours: {} },
      { type: 'ping-req', seq: 1, rumours: [], target: '' },
      { type: 'nack', seq: '1' },
      { type: 'sync', digest: 0.5, rumours: [] },
      { type: 'constructor', rumours: [] },
      { type: 'gossip', rumours: Array(1_025).fill(rumor) },
      { type: 'gossip', rumours: [rumor.slice(1)] },
      withField(0, 'x'.repeat(129)),
      withField(1, ''),
      withField(2, 2 ** 52),
      withField(3, -1),
      withField(4, 4),
      withField(5, true),
      withField(5, 4),
      withField(6, ''),
      withField(7, 65_536),
      withField(9, Number.NaN),
      withField(10, 1),
      withField(11, 0),
      withField(11, Number.POSITIVE_INFINITY),
      withField(12, Array(9).fill('w')),
      withField(12, [1]),
    ];
    for (const value of garbage) expect(parseSwimMessage(value), JSON.stringify(value)).toBeUndefined();
  });

  it('can be any value without making the parser throw', async () => {
    await fc.assert(
      fc.property(
        fc.anything(),
        fc.constantFrom('ping', 'ack', 'ping-req', 'nack', 'gossip', 'sync', 'state'),
        (x, type) => {
          parseSwimMessage(x);
          parseSwimMessage({ type, seq: x, rumours: x, target: x, digest: x });
          parseSwimMessage({ type, seq: 1, rumours: [x], target: 'n', digest: 1 });
        },
      ),
    );
  });
});
