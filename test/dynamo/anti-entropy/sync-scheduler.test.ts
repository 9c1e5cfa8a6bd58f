// @module-tag slow
import { describe, expect, it } from 'vitest';
import { Peer } from '../../../src/cluster/peers/peer.ts';
import { SyncRound } from '../../../src/dynamo/anti-entropy/sync-round.ts';
import { SyncSchedule } from '../../../src/dynamo/anti-entropy/sync-schedule.ts';
import { SyncScheduler } from '../../../src/dynamo/anti-entropy/sync-scheduler.ts';
import type { Keyspace } from '../../../src/dynamo/keyspace/keyspace.ts';
import { randomBelow } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';

const KEYSPACE = {} as Keyspace;
const PEERS = Array.from({ length: 5 }, (_, i) => new Peer(`n${i}`, false));

function schedule(random: SeededRandom): SyncSchedule {
  return new SyncSchedule(KEYSPACE, PEERS[randomBelow(random, PEERS.length)]!, new Uint16Array());
}

/** Reference: examines every schedule. */
function upOf(all: readonly SyncSchedule[], nowMs: number): SyncSchedule[] {
  return all.filter(({ round, dueMs }) => round !== undefined || dueMs <= nowMs).sort((a, b) => a.dueMs - b.dueMs);
}

describe('SyncScheduler', () => {
  it('returns the schedules that are due or in progress, those that have been due longest first, after any operations', () => {
    for (let seed = 1; seed <= 20; seed++) {
      const random = new SeededRandom(seed);
      const agenda = new SyncScheduler();
      let all = Array.from({ length: 12 }, () => schedule(random));
      agenda.set(all);
      for (let nowMs = 0; nowMs < 400; nowMs++) {
        const one = all[randomBelow(random, all.length)]!;
        const draw = randomBelow(random, 20);
        if (draw === 0) agenda.scheduleAt(one, 0);
        else if (draw === 1 && all.length > 5) {
          agenda.remove(one);
          all = all.filter(each => each !== one);
        } else if (draw === 2) {
          all = [...all, schedule(random)];
          agenda.add(all.at(-1)!);
        } else if (draw === 3) {
          all = [...all.slice(1), schedule(random)];
          agenda.set(all);
        }
        const active = agenda.active(nowMs);
        expect(active).toEqual(upOf(all, nowMs));
        expect([...agenda.all]).toEqual(all);
        for (const peer of PEERS) expect(agenda.of(peer)).toEqual(all.filter(each => each.peer === peer));
        for (const each of active) {
          const { round } = each;
          if (round === undefined && randomBelow(random, 2) === 0) agenda.begin(each, new SyncRound(nowMs, 1, nowMs));
          if (round === undefined || randomBelow(random, 3) !== 0) continue;
          each.end(undefined);
          agenda.scheduleAt(each, nowMs + randomBelow(random, 3) * 10);
        }
      }
    }
  });
});
