import { describe, expect, it } from 'vitest';
import type { Clock } from '../../../src/lib/ports/clock.ts';
import { LogClock } from '../../../src/strong/member/log-clock.ts';
import { EVENTUAL } from '../../dynamo/test-network.ts';
import { Nodes } from '../../node/test-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { groupSeenBy, STRONG, StrongClient, threeStrong } from '../strong-nodes.ts';

const HOUR_MS = 3_600_000;
const NAMES = ['n1', 'n2', 'n3'];
const ON_DISK = { ...STRONG, durability: 'sync' } as const;

function setClocks(nodes: Nodes, ms: number, names = NAMES): void {
  for (const name of names) nodes.wallOffsetsMs.set(name, ms);
  nodes.advance(2_000);
}

/** The log's clock of a single node. */
function logClockOf({ wallMs, monotonicMs }: Clock): LogClock {
  return new LogClock({ wallMs, monotonicMs, isKnown: () => true }, () => true);
}

describe('In a strong keyspace', () => {
  it('elections after an idle time do not extend a TTL', SLOW, () => {
    const nodes = threeStrong(ON_DISK);
    new StrongClient(nodes, 'n1').call('SET token secret EX 3600');
    const expiryTime = (): number => Number(new StrongClient(nodes, 'n1').call('PEXPIRETIME token').slice(1));
    const firstMs = expiryTime();
    for (let round = 0; round < 4; round++) {
      nodes.advance(12_000);
      const leader = groupSeenBy(nodes, 'n1').leader!;
      nodes.kill(leader);
      nodes.advance(2_000);
      nodes.add(leader, { keyspaces: [EVENTUAL, ON_DISK] });
      nodes.linkAll();
    }
    nodes.advance(3_000);
    expect(new StrongClient(nodes, 'n1').call('SET other 1')).toBe('+OK\r\n');
    expect(expiryTime()).toBe(firstMs);
  });

  it('a clock that was an hour ahead does no harm to what expires', () => {
    const nodes = threeStrong();
    const client = new StrongClient(nodes, 'n1');
    client.call('SET session abc EX 1800');
    setClocks(nodes, HOUR_MS);
    expect(client.call('SET k v')).toBe('+OK\r\n');
    for (const name of NAMES) expect(new StrongClient(nodes, name).call('GET session')).toBe('$3\r\nabc\r\n');
    setClocks(nodes, 0);
    expect(client.call('GET session')).toBe('$3\r\nabc\r\n');
    expect(client.call('SET lock a NX PX 1000')).toBe('+OK\r\n');
    nodes.advance(1_000);
    expect(client.call('SET lock b NX PX 1000')).toBe('+OK\r\n');
  });

  it('a lock has one holder at a time while clocks differ by what is allowed, also when the leader changes', () => {
    const nodes = threeStrong();
    nodes.wallOffsetsMs.set('n2', 1_900);
    nodes.wallOffsetsMs.set('n3', -1_900);
    nodes.advance(5_000);
    const [one, other] = ['n2', 'n3'].map(name => new StrongClient(nodes, name)) as [StrongClient, StrongClient];
    expect(one.call('SET lock a NX PX 5000')).toBe('+OK\r\n');
    nodes.kill('n1');
    nodes.advance(2_000);
    for (const client of [one, other]) expect(client.call('SET lock b NX')).toBe('$-1\r\n');
    nodes.advance(3_000);
    expect(other.call('SET lock b NX')).toBe('+OK\r\n');
  });

  it('absolute times are those of the wall clock, after it was set as well', () => {
    const nodes = threeStrong();
    const client = new StrongClient(nodes, 'n2');
    client.call('SET warm up');
    setClocks(nodes, HOUR_MS);
    const atMs = 1_800_000_000_000 + nodes.nowMs + HOUR_MS + 10_000;
    client.call(`SET k v PXAT ${atMs}`);
    expect(client.call('PEXPIRETIME k')).toBe(`:${atMs}\r\n`);
    const left = Number(client.call('PTTL k').slice(1));
    expect(left).toBeGreaterThan(9_000);
    expect(left).toBeLessThanOrEqual(10_000);
  });

  it('time keeps advancing while no node runs', SLOW, () => {
    const nodes = threeStrong(ON_DISK);
    new StrongClient(nodes, 'n1').call('SET short v EX 60');
    new StrongClient(nodes, 'n1').call('SET long v EX 7200');
    for (const name of NAMES) nodes.kill(name);
    nodes.advance(HOUR_MS);
    for (const name of NAMES) nodes.add(name, { keyspaces: [EVENTUAL, ON_DISK] });
    nodes.linkAll();
    nodes.advance(5_000);
    const client = new StrongClient(nodes, 'n3');
    expect(client.call('MGET short long')).toBe('*2\r\n$-1\r\n$1\r\nv\r\n');
  });

  it('expired keys are removed without a write, and every node counts the same ones', () => {
    const nodes = threeStrong();
    const client = new StrongClient(nodes, 'n1');
    for (let i = 0; i < 80; i++) client.send(`SET k${i} v PX ${i % 2 === 0 ? 500 : 100_000}`);
    nodes.advance(3_000);
    const counts = NAMES.map(name => new StrongClient(nodes, name).call('DBSIZE'));
    expect(counts).toEqual([':40\r\n', ':40\r\n', ':40\r\n']);
  });

  it('expired keys keep being removed when there is only one node', () => {
    const nodes = new Nodes({ keyspaces: [STRONG], defaultKeyspace: 3 }).bootstrap(1, 100);
    const client = new StrongClient(nodes, 'n1');
    for (let i = 0; i < 3; i++) {
      expect(client.call('SET k v PX 500')).toBe('+OK\r\n');
      expect(client.call('DBSIZE')).toBe(':1\r\n');
      nodes.advance(1_000);
      expect(client.call('DBSIZE')).toBe(':0\r\n');
    }
  });

  it('a keyspace that was full accepts writes again when its keys have expired', () => {
    const nodes = threeStrong({ ...STRONG, maxMemoryBytes: 50_000 });
    const client = new StrongClient(nodes, 'n1');
    const value = 'x'.repeat(1_000);
    for (let i = 0; i < 80; i++) client.send(`SET k${i} ${value} PX 4000`);
    nodes.advance(500);
    expect(client.replies()).toContain('-OOM ');
    nodes.advance(6_000);
    expect(client.call(`SET k ${value}`)).toBe('+OK\r\n');
  });
});

describe("The log's clock", () => {
  const clocks = { wall: 1_000, monotonic: 0 };
  const clock = logClockOf({ wallMs: () => clocks.wall, monotonicMs: () => clocks.monotonic });

  it('starts at the wall clock, advances with the monotonic clock, and records the offset', () => {
    expect(clock.next(0)).toEqual({ ms: 1_000, offsetMs: 0 });
    clocks.monotonic += 50;
    clocks.wall += 5_050;
    expect(clock.next(0)).toEqual({ ms: 1_050, offsetMs: 5_000 });
    clocks.wall -= 7_000;
    expect(clock.next(0)).toEqual({ ms: 1_050, offsetMs: -2_000 });
  });

  it("is never earlier than the log's last entry", () => {
    expect(clock.next(9_000).ms).toBe(9_000);
    clocks.monotonic += 10;
    expect(clock.now().ms).toBe(9_010);
  });

  it('keeps the offset while both clocks advance equally, so that absolute times stay as clients set them', () => {
    const wall = { ms: 5_000 };
    const times = logClockOf({ wallMs: () => wall.ms, monotonicMs: () => 0 });
    for (const ms of [5_000, 5_001, 4_999, 5_050]) {
      wall.ms = ms;
      expect(times.next(5_000).offsetMs).toBe(0);
      expect(times.readMs()).toBe(ms);
    }
    wall.ms = 5_051;
    expect(times.next(5_000).offsetMs).toBe(51);
  });

  it('has whole milliseconds, and loses none of the fractions between two entries', () => {
    const precise = { wallMs: () => 1_000, ms: 0.9, monotonicMs: () => precise.ms };
    const times = logClockOf(precise);
    const first = times.next(0).ms;
    for (let i = 0; i < 100; i++) {
      precise.ms += 0.3;
      expect(Number.isInteger(times.next(0).ms)).toBe(true);
    }
    expect(times.next(0).ms - first).toBe(30);
  });

  /** Clocks that agree, in a process that is paused for the next of these times after each reading. */
  function pausedAfterReadings(...pausesMs: readonly number[]): Clock {
    let [ms, readings] = [1_000, 0];
    const read = (): number => {
      const reading = ms;
      ms += pausesMs[readings++ % pausesMs.length]!;
      return reading;
    };
    return { wallMs: read, monotonicMs: read };
  }

  it.each([[[1]], [[0, 0, 0, 0, 0, 0, 200]]])(
    'neither falls behind nor changes its offset when %j ms pass after readings of the clocks',
    pausesMs => {
      const system = pausedAfterReadings(...pausesMs);
      const times = logClockOf(system);
      for (let i = 0; i < 200; i++) {
        const beforeMs = system.wallMs();
        const { ms, offsetMs } = times.next(0);
        expect(ms).toBeGreaterThanOrEqual(beforeMs);
        expect(offsetMs).toBe(0);
      }
    },
  );

  it.each([7, 60_000])('does not add up the delays of many leader changes, with an entry every %i ms', intervalMs => {
    let nowMs = 1_000;
    const system = { wallMs: () => nowMs, monotonicMs: () => nowMs };
    let time = logClockOf(system).next(0);
    for (let change = 0; change < 10; change++) {
      const leader = logClockOf(system);
      nowMs += 30;
      leader.synchronize(time);
      for (let passedMs = 0; passedMs < 60_000; passedMs += intervalMs) {
        nowMs += intervalMs;
        time = leader.next(time.ms);
      }
    }
    expect(time).toEqual({ ms: nowMs, offsetMs: 0 });
  });

  it('keeps the stored offset if a late poll has started it, but follows a step of the same size', () => {
    let [nowMs, stepMs] = [60_000, 0];
    const leader = logClockOf({ wallMs: () => nowMs + stepMs, monotonicMs: () => nowMs });
    leader.restore({ ms: 1_000, offsetMs: 0 });
    leader.synchronize({ ms: nowMs - 200, offsetMs: 0 });
    expect([leader.needsEntry, leader.next(0).offsetMs]).toEqual([false, 0]);
    nowMs += 200_000;
    expect(leader.next(0)).toEqual({ ms: nowMs, offsetMs: 0 });
    stepMs = 200;
    expect([leader.needsEntry, leader.next(0).offsetMs]).toEqual([true, 200]);
  });

  it('gains at most 0.1 % on a wall clock that is slightly ahead', () => {
    let nowMs = 0;
    const leader = logClockOf({ wallMs: () => nowMs + 40, monotonicMs: () => nowMs });
    leader.synchronize({ ms: 0, offsetMs: 0 });
    for (; nowMs < 10_000; nowMs += 10) leader.next(0);
    expect(leader.next(0)).toEqual({ ms: 10_010, offsetMs: 0 });
  });

  it('does not fall behind on a follower that applies old entries', () => {
    const system = pausedAfterReadings(1);
    const times = logClockOf(system);
    const old = times.next(0);
    for (let i = 0; i < 200; i++) times.observe(old);
    expect(system.wallMs()).toBeLessThanOrEqual(times.now().ms);
  });

  it('is not set back by entries from before a change of the offset, which a returning follower applies', () => {
    const times = logClockOf({ wallMs: () => 0, monotonicMs: () => 0 });
    times.synchronize({ ms: HOUR_MS, offsetMs: 100 });
    times.observe({ ms: 1_000, offsetMs: 0 });
    times.observe({ ms: 2_000, offsetMs: 100 });
    expect(times.now()).toEqual({ ms: HOUR_MS, offsetMs: 100 });
  });

  it('adopts a new offset and its time from an entry, because the polls of a 0.3.0 leader carry no time', () => {
    const system = { ms: 0, wallMs: () => 0, monotonicMs: () => system.ms };
    const times = logClockOf(system);
    times.synchronize({ ms: 1_000, offsetMs: 0 });
    system.ms += 10_000;
    times.observe({ ms: 10_949, offsetMs: 51 });
    expect(times.now()).toEqual({ ms: 10_949, offsetMs: 51 });
  });

  it('counts the time between two processes by the wall clock', () => {
    clock.restore({ ms: 20_000, offsetMs: 100 });
    clocks.wall = 30_100;
    expect(clock.now()).toEqual({ ms: 30_000, offsetMs: 100 });
  });
});
