import { describe, expect, it } from 'vitest';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import { decodeControl } from '../../../src/node/member/control-messages.ts';
import { Expiry } from '../../../src/strong/shard/expiry.ts';
import { Client } from '../../node/linked-nodes.ts';
import { type Envelope, Nodes } from '../../node/test-nodes.ts';
import { plant } from '../../support/plant.ts';
import { groupSeenBy, ON_DISK } from '../strong-nodes.ts';

const HOUR_MS = 3_600_000;
const NAMES = ['n1', 'n2', 'n3'];

/** Whether the message is the response to a probe, which carries a reading of its sender's clock. */
function isClockSample({ bytes }: Envelope): boolean {
  const control = bytes[0] === MessageType.control ? decodeControl(bytes) : undefined;
  return control?.kind === 'swim' && control.message.type === 'ack';
}

/** A cluster with the keys `soon` and `late`, whose deadlines are half an hour and two hours away. */
class Cluster extends Nodes {
  readonly members: readonly string[];
  readonly soonMs: number;
  readonly lateMs: number;

  constructor(count: number) {
    super();
    this.members = NAMES.slice(0, count);
    this.start(...this.members);
    this.advance(3_000);
    this.soonMs = 1_800_000_000_000 + this.nowMs + HOUR_MS / 2;
    this.lateMs = this.soonMs + 1.5 * HOUR_MS;
    expect([this.call(`SET soon v PXAT ${this.soonMs}`), this.call(`SET late v PXAT ${this.lateMs}`)]).toEqual([
      '+OK',
      '+OK',
    ]);
  }

  start(...names: readonly string[]): void {
    const expectNodes = this.members.length;
    for (const name of names) {
      const others = [...this.nodes.keys()];
      this.add(name, {
        keyspaces: [ON_DISK],
        defaultKeyspace: 3,
        expectNodes,
        ...(expectNodes === 1 && { alone: true }),
      });
      for (const other of others) this.restoreLink(name, other);
    }
  }

  get leader(): string {
    return groupSeenBy(this, [...this.nodes.keys()][0]!).leader!;
  }

  /** Sends a command through the last node that runs. */
  call(line: string): string {
    return new Client(this, [...this.nodes.keys()].at(-1)!).call(line);
  }

  setClocks(aheadMs: number, names = this.members): void {
    for (const name of names) this.wallOffsetsMs.set(name, aheadMs);
  }

  /** Those of `soon` and `late`; -2 for a missing key. */
  get deadlines(): readonly number[] {
    return ['soon', 'late'].map(key => Number(this.call(`PEXPIRETIME ${key}`).slice(1)));
  }

  /** Takes a lock, and expects it to be held after the action. */
  holdLockDuring(action: () => void): void {
    expect(this.call('SET lock a NX EX 600')).toBe('+OK');
    action();
    this.advance(4_000);
    expect(this.call('SET lock b NX EX 600')).toBe('$-1');
  }
}

describe('A lock keeps its holder', () => {
  it.each([1, 2, 3])('while the clocks of all %i nodes step an hour forward', count => {
    const cluster = new Cluster(count);
    cluster.holdLockDuring(() => cluster.setClocks(HOUR_MS));
  });

  it('while no majority of the clocks agrees, and once one does', () => {
    const cluster = new Cluster(2);
    cluster.setClocks(HOUR_MS, [cluster.leader]);
    cluster.holdLockDuring(() => cluster.setClocks(HOUR_MS));
  });

  it.each(['n1', 'n2'])('through a restart of %s, after a step of two clocks that do not agree', name => {
    const cluster = new Cluster(2);
    cluster.setClocks(HOUR_MS, ['n1']);
    cluster.setClocks(HOUR_MS + 3_000, ['n2']);
    cluster.advance(10_000);
    cluster.holdLockDuring(() => {
      cluster.crash(name);
      cluster.start(name);
      cluster.advance(3_000);
    });
  });

  it('through a restart after a step of the clocks that no write has followed', () => {
    const cluster = new Cluster(3);
    cluster.holdLockDuring(() => {
      cluster.setClocks(HOUR_MS);
      cluster.advance(4_000);
      cluster.crash(...NAMES);
      cluster.start(...NAMES);
    });
  });

  it('if the clocks step forward between a start and the first write', () => {
    const cluster = new Cluster(3);
    cluster.holdLockDuring(() => {
      cluster.crash(...NAMES);
      cluster.start(...NAMES);
      cluster.advance(5_000);
      cluster.setClocks(HOUR_MS);
    });
  });

  it('through an election, if the clocks have stepped back between a start and the first write', () => {
    const cluster = new Cluster(3);
    cluster.crash(...NAMES);
    cluster.nowMs += 3 * HOUR_MS;
    cluster.start(...NAMES);
    cluster.advance(8_000);
    cluster.setClocks(-HOUR_MS);
    cluster.advance(5_000);
    cluster.holdLockDuring(() => cluster.crash(cluster.leader));
  });
});

describe('An absolute deadline passes', () => {
  it.each([1, 2, 3])('when the clocks of all %i idle nodes step beyond it, and is removed', count => {
    const cluster = new Cluster(count);
    cluster.call(`HSETEX h PXAT ${cluster.soonMs} FIELDS 1 f v`);
    cluster.advance(30_000);
    cluster.setClocks(HOUR_MS);
    cluster.advance(4_000);
    expect(cluster.call('DBSIZE')).toBe(':1');
    expect(cluster.deadlines).toEqual([-2, cluster.lateMs]);
  });

  it.each([-5_000, -1_000, -200, 200, 5_000])('on time after the clocks of idle nodes step by %i ms', stepMs => {
    const cluster = new Cluster(3);
    const dueMs = cluster.nowMs + 9_000;
    cluster.call(`SET ticket v PXAT ${1_800_000_000_000 + dueMs}`);
    cluster.setClocks(stepMs);
    cluster.advance(dueMs - stepMs - cluster.nowMs - 60);
    expect(cluster.call('EXISTS ticket')).toBe(':1');
    cluster.advance(120);
    expect(cluster.call('EXISTS ticket')).toBe(':0');
  });

  it('when the clocks step beyond it, although they do not agree', () => {
    const cluster = new Cluster(2);
    cluster.setClocks(HOUR_MS, ['n1']);
    cluster.setClocks(HOUR_MS + 60_000, ['n2']);
    cluster.advance(4_000);
    expect(cluster.deadlines).toEqual([-2, cluster.lateMs]);
  });

  it('on time if it was set before a slow clock was corrected', () => {
    const cluster = new Cluster(1);
    cluster.crash('n1');
    cluster.setClocks(-5 * HOUR_MS);
    cluster.start('n1');
    cluster.advance(1_000);
    expect(cluster.call(`SET late v PXAT ${cluster.lateMs}`)).toBe('+OK');
    cluster.holdLockDuring(() => cluster.setClocks(0));
    expect(cluster.deadlines).toEqual([cluster.soonMs, cluster.lateMs]);
  });

  it('after a restart, which keeps its kind', () => {
    const cluster = new Cluster(3);
    cluster.advance(60_000);
    cluster.crash(...NAMES);
    cluster.start(...NAMES);
    cluster.advance(5_000);
    cluster.setClocks(HOUR_MS);
    cluster.advance(4_000);
    expect(cluster.deadlines).toEqual([-2, cluster.lateMs]);
  });

  it('for good, although the clock is set back and the node restarts before the key is removed', () => {
    const cluster = new Cluster(1);
    plant(Expiry.prototype, 'tick', { value: () => {} });
    for (const aheadMs of [HOUR_MS, 0]) {
      cluster.setClocks(aheadMs);
      cluster.call('SET k v');
    }
    cluster.advance(60_000);
    cluster.crash('n1');
    cluster.start('n1');
    cluster.advance(1_000);
    expect(cluster.deadlines).toEqual([-2, cluster.lateMs]);
  });

  it('in a search index', () => {
    const cluster = new Cluster(3);
    cluster.call('FT.CREATE i SCHEMA f TAG');
    cluster.call(`HSETEX a PXAT ${cluster.soonMs} FIELDS 1 f v`);
    cluster.call('HSETEX b EX 60 FIELDS 1 f v');
    expect(cluster.call('FT.SEARCH i @f:{v} LIMIT 0 0')).toMatch(/:2$/);
    // Active expiry would update the index too.
    plant(Expiry.prototype, 'tick', { value: () => {} });
    cluster.setClocks(HOUR_MS);
    cluster.advance(4_000);
    cluster.call('SET k v');
    expect(cluster.call('FT.SEARCH i @f:{v} LIMIT 0 0')).toMatch(/:1$/);
  });
});

describe.each([HOUR_MS, -HOUR_MS])('One clock that is off by %i ms expires nothing early', wrongMs => {
  it.each([2, 3])("if the leader's clock steps in a cluster of %i, under writes", count => {
    const cluster = new Cluster(count);
    cluster.setClocks(wrongMs, [cluster.leader]);
    for (let i = 0; i < 100; i++) {
      expect(cluster.call('SET k v')).toBe('+OK');
      cluster.advance(100);
    }
    expect(cluster.deadlines).toEqual([cluster.soonMs, cluster.lateMs]);
  });

  it("if the leader's clock steps while one of three nodes is down", () => {
    const cluster = new Cluster(3);
    cluster.crash(NAMES.find(name => name !== cluster.leader)!);
    cluster.advance(60_000);
    cluster.setClocks(wrongMs, [cluster.leader]);
    cluster.holdLockDuring(() => cluster.advance(60_000));
    expect(cluster.deadlines).toEqual([cluster.soonMs, cluster.lateMs]);
  });

  it.each(['n1', 'n2'])('if %s has it in a cluster of two', wrong => {
    const cluster = new Cluster(2);
    cluster.setClocks(wrongMs, [wrong]);
    cluster.holdLockDuring(() => cluster.setClocks(0));
    expect(cluster.deadlines).toEqual([cluster.soonMs, cluster.lateMs]);
  });

  it.each(['n1', 'n2'])('if %s has it when two of three nodes start after an hour', wrong => {
    const cluster = new Cluster(3);
    cluster.crash(...NAMES);
    cluster.nowMs += HOUR_MS;
    cluster.setClocks(wrongMs, [wrong]);
    cluster.start('n1', 'n2');
    cluster.advance(3_000);
    cluster.holdLockDuring(() => cluster.start('n3'));
    expect(cluster.deadlines[1]).toBeGreaterThanOrEqual(cluster.lateMs);
  });

  it.each(['n1', 'n2'])('if %s has it while the third node is down, and all restart once it is corrected', wrong => {
    const cluster = new Cluster(3);
    cluster.crash(...NAMES);
    cluster.setClocks(wrongMs, [wrong]);
    cluster.start('n1', 'n2');
    cluster.advance(3_000);
    expect(cluster.call('SET k v')).toBe('+OK');
    cluster.advance(200);
    cluster.crash('n1', 'n2');
    cluster.setClocks(0);
    cluster.start(...NAMES);
    cluster.advance(3_000);
    expect(cluster.deadlines).toEqual([cluster.soonMs, cluster.lateMs]);
  });

  it.each(['n1', 'n2'])('if %s has it, and a leader is elected before the clocks are compared', wrong => {
    const cluster = new Cluster(3);
    cluster.crash(...NAMES);
    cluster.setClocks(wrongMs, [wrong]);
    cluster.lost = isClockSample;
    cluster.start('n1', 'n2');
    cluster.advanceUntil(() => cluster.node('n1').server.groups()[0]?.leader !== undefined);
    cluster.advance(600);
    cluster.lost = () => false;
    cluster.start('n3');
    cluster.advance(2_000);
    for (const name of NAMES)
      expect(Number(new Client(cluster, name).call('TTL late').slice(1))).toBeGreaterThan(7_100);
  });

  it.each(['n1', 'n2'])('if %s has it at a start, and probes are too slow to be samples', wrong => {
    const cluster = new Cluster(2);
    cluster.crash('n1', 'n2');
    cluster.setClocks(wrongMs, [wrong]);
    const delayed: Envelope[] = [];
    cluster.lost = envelope => isClockSample(envelope) && delayed.push(envelope) > 0;
    cluster.start('n1', 'n2');
    for (let round = 0; round < 6; round++) {
      const due = delayed.splice(0);
      cluster.advance(500);
      for (const { from, to, bytes } of due) cluster.node(to).receive(from, bytes);
    }
    expect(cluster.call('SET k v')).toBe('+OK');
    expect(cluster.deadlines).toEqual([cluster.soonMs, cluster.lateMs]);
  });

  const restarts = NAMES.flatMap(wrong => NAMES.filter(other => other !== wrong).map(other => [wrong, other] as const));

  it.each(restarts)('if %s has it when it restarts with %s, and probes are lost at first', (wrong, other) => {
    const cluster = new Cluster(3);
    cluster.crash(wrong, other);
    cluster.setClocks(wrongMs, [wrong]);
    cluster.lost = isClockSample;
    cluster.start(wrong, other);
    cluster.advance(1_500);
    cluster.lost = () => false;
    cluster.advance(3_000);
    expect(cluster.deadlines).toEqual([cluster.soonMs, cluster.lateMs]);
  });
});
