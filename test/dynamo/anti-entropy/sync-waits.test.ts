import { describe, expect, it } from 'vitest';
import { Peer } from '../../../src/cluster/peers/peer.ts';
import { SyncRound } from '../../../src/dynamo/anti-entropy/sync-round.ts';
import { SyncSchedule } from '../../../src/dynamo/anti-entropy/sync-schedule.ts';
import { SyncWaits } from '../../../src/dynamo/anti-entropy/sync-waits.ts';
import type { Keyspace } from '../../../src/dynamo/keyspace/keyspace.ts';
import { IN_MEMORY } from '../../../src/engine-host/durability.ts';

/** Schedules for peers a and b, and the results of the calls that wait for them. */
function waiting() {
  const schedules = ['a', 'b'].map(name => {
    const peer = new Peer(name, false);
    peer.linked = true;
    return new SyncSchedule({ durability: IN_MEMORY } as Keyspace, peer, Uint16Array.of(1));
  }) as [SyncSchedule, SyncSchedule];
  const waits = new SyncWaits(schedule => {
    schedule.dueMs = 0;
  });
  const wait = () => {
    const outcomes: (string | undefined)[] = [];
    waits.add(schedules, reason => outcomes.push(reason));
    return outcomes;
  };
  const begin = (schedule: SyncSchedule) => schedule.begin(new SyncRound(1, 1, 0));
  const end = (schedule: SyncSchedule, failure?: string) => {
    schedule.end(failure);
    waits.completeReady();
  };
  return { schedules, waits, wait, begin, end };
}

describe('A call that waits for a round with every replica', () => {
  it('succeeds when rounds that began after it are complete', () => {
    const { schedules, waits, wait, begin, end } = waiting();
    const [a, b] = schedules;
    begin(a);
    a.dueMs = 99;
    const outcomes = wait();
    expect([a.dueMs, waits.hasWaiterFor(a), waits.hasWaiterFor(b)]).toEqual([0, true, true]);
    end(a);
    begin(b);
    expect([waits.hasWaiterFor(a), waits.hasWaiterFor(b)]).toEqual([true, false]);
    end(b);
    expect(outcomes).toEqual([]);
    begin(a);
    end(a);
    expect(outcomes).toEqual([undefined]);
    expect([waits.hasWaiterFor(a), waits.hasWaiterFor(b)]).toEqual([false, false]);
  });

  it('fails with the reason why a round failed or cannot begin', () => {
    const { schedules, wait, begin, end } = waiting();
    const [a, b] = schedules;
    const first = wait();
    begin(a);
    end(a, 'did not answer');
    expect(first).toEqual(['a did not answer']);
    b.peer.linked = false;
    expect(wait()).toEqual(['b cannot be reached']);
    b.peer.linked = true;
    expect(wait()).toEqual([]);
  });

  it('fails when one of the peers is no longer a replica', () => {
    const { schedules, waits, wait } = waiting();
    const outcomes = wait();
    waits.retain(new Set(schedules));
    expect(outcomes).toEqual([]);
    waits.retain(new Set([schedules[0]]));
    waits.completeReady();
    expect(outcomes).toEqual(['the ring has changed']);
  });

  it('is refused if 64 others wait', () => {
    const { wait } = waiting();
    expect(Array.from({ length: 65 }, wait).map(String)).toEqual([
      ...Array(64).fill(''),
      'too many syncs are in progress',
    ]);
  });

  it('does not change the count of timeouts, which only a complete round resets', () => {
    const { schedules, begin, end } = waiting();
    const [a] = schedules;
    a.timeouts = 2;
    for (const failure of ['did not answer', undefined]) {
      begin(a);
      end(a, failure);
      expect([a.timeouts, a.round]).toEqual([failure === undefined ? 0 : 2, undefined]);
    }
  });
});
