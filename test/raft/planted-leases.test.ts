// @module-tag slow
import { describe, expect, test } from 'vitest';
import { Follower } from '../../src/raft/follower.ts';
import { DRIFT_FACTOR, Lease } from '../../src/raft/lease.ts';
import { LeaseGrants } from '../../src/raft/lease-grants.ts';
import type { Message, MessageOf } from '../../src/raft/messages.ts';
import { Raft } from '../../src/raft/raft.ts';
import { seedRange } from '../sim/seed-range.ts';
import { expectSomeSeed } from '../support/catching.ts';
import { plant } from '../support/plant.ts';
import { Group } from './group.ts';
import { PropertyViolated } from './properties.ts';
import { RandomRun } from './random-run.ts';

const STEPS = 1_500;

test('With leases, random runs have no stale read, and followers read locally while the voters change', () => {
  const reports = seedRange(500, 30).map(seed => new RandomRun(seed, true).run(STEPS));
  expect(reports.filter(({ followerReads, changes }) => followerReads! > 100 && changes > 0).length).toBeGreaterThan(
    20,
  );
});

function expectCaught(known: number): void {
  expectSomeSeed(known, seed => {
    try {
      new RandomRun(seed, true).run(STEPS);
      return false;
    } catch (error) {
      if (!(error instanceof PropertyViolated)) throw error;
      expect(['leases', 'reads'], error.message).toContain(error.property);
      return true;
    }
  });
}

/** Makes each member rewrite the messages that it receives. @param rewrite also gets the member's time. */
function plantOnReceipt(rewrite: (message: Message, nowMs: number) => Message): void {
  const { receive } = Raft.prototype;
  const { read } = Lease.prototype;
  let last: Lease | undefined;
  plant(Lease.prototype, 'read', {
    value(this: Lease): boolean {
      last = this;
      return read.call(this);
    },
  });
  plant(Raft.prototype, 'receive', {
    value(this: Raft, message: Message): void {
      last = undefined;
      this.localReadIndex();
      receive.call(this, last === undefined ? message : rewrite(message, (last as Lease).holderMs()));
    },
  });
}

describe('Random runs with leases catch within 50 seeds', () => {
  const { onLease } = Follower.prototype;
  const isPromised = Object.getOwnPropertyDescriptor(Lease.prototype, 'isPromised')!.get!;

  test('voters that break their promise', () => {
    plant(Lease.prototype, 'promise', { value: () => {} });
    expectCaught(1);
  });

  test("a leader's lease that counts from the promises' arrival", () => {
    plantOnReceipt((message, nowMs) =>
      message.type === 'heartbeat-reply' && message.promised !== undefined ? { ...message, promised: nowMs } : message,
    );
    expectCaught(35);
  });

  test("a follower's lease that counts from the grant's arrival", () => {
    plantOnReceipt((message, sentMs) =>
      message.type === 'lease' ? { ...message, request: { ...message.request, sentMs } } : message,
    );
    expectCaught(1);
  });

  test("a follower's lease that outlasts the leader's", () => {
    plant(Lease.prototype, 'remainingMs', { get: () => 600 });
    expectCaught(4);
  });

  test('a commit that does not wait for the holders', () => {
    plant(LeaseGrants.prototype, 'holders', { get: () => [] });
    expectCaught(1);
  });

  test('a lease for a follower that lacks committed entries', () => {
    plant(Follower.prototype, 'onLease', {
      value(this: Follower, message: MessageOf<'lease'>): void {
        onLease.call(this, { ...message, commit: 0 });
      },
    });
    expectCaught(1);
  });

  test('a restarted voter that has forgotten its promise', () => {
    const { promise } = Lease.prototype;
    const { start } = Group.prototype;
    let isStarting = false;
    plant(Group.prototype, 'start', {
      value(this: Group, ...args: Parameters<typeof start>): void {
        isStarting = true;
        start.apply(this, args);
        isStarting = false;
      },
    });
    plant(Lease.prototype, 'promise', {
      value(this: Lease): void {
        if (!isStarting) promise.call(this);
      },
    });
    expectCaught(5);
  });

  test('a transfer that does not wait for the leases', () => {
    const { receive } = Raft.prototype;
    let isTransfer = false;
    plant(Lease.prototype, 'isPromised', {
      get(this: Lease): boolean {
        return !isTransfer && isPromised.call(this);
      },
    });
    plant(Raft.prototype, 'receive', {
      value(this: Raft, message: Message): void {
        isTransfer = message.type === 'timeout-now' || (message.type === 'vote' && message.isTransfer);
        receive.call(this, message);
        isTransfer = false;
      },
    });
    plant(LeaseGrants.prototype, 'suspend', { value: () => true });
    expectCaught(9);
  });

  test('a change of the voters that does not wait for the leases', () => {
    plant(LeaseGrants.prototype, 'suspend', { value: () => true });
    expectCaught(82);
  });

  test('no margin for drift', () => {
    const { waiterMs } = Lease.prototype;
    plant(Lease.prototype, 'waiterMs', {
      value(this: Lease): number {
        return waiterMs.call(this) * DRIFT_FACTOR;
      },
    });
    expectCaught(9);
  });

  test('a lease that ignores the time for which the machine was suspended', () => {
    plant(Lease.prototype, 'holderMs', { value: Lease.prototype.waiterMs });
    expectCaught(13);
  });

  test('a lease that is checked against the time of the last tick', () => {
    const { read } = Lease.prototype;
    const held = new WeakSet<Lease>();
    const { tick } = Raft.prototype;
    let isTicking = false;
    plant(Lease.prototype, 'read', {
      value(this: Lease): boolean {
        if (read.call(this)) held.add(this);
        else if (isTicking) held.delete(this);
        return held.has(this);
      },
    });
    plant(Raft.prototype, 'tick', {
      value(this: Raft): void {
        isTicking = true;
        this.localReadIndex();
        isTicking = false;
        tick.call(this);
      },
    });
    expectCaught(1);
  });
});
