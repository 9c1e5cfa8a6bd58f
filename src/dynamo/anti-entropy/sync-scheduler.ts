import type { Peer } from '../../cluster/peers/peer.ts';
import type { SyncRound } from './sync-round.ts';
import type { SyncSchedule } from './sync-schedule.ts';

/** Indexes the schedules by peer and by due time: a node of a large cluster has hundreds, most of them idle. */
export class SyncScheduler {
  readonly #all = new Set<SyncSchedule>();
  readonly #byPeer = new Map<Peer, readonly SyncSchedule[]>();
  /** Schedules without a round, by due time. */
  #waiting: SyncSchedule[] = [];
  /** Schedules with a round in progress. */
  readonly #open = new Set<SyncSchedule>();
  #nextOrder = 0;

  /** In the order that breaks ties between equal due times. */
  get all(): ReadonlySet<SyncSchedule> {
    return this.#all;
  }

  of(peer: Peer): readonly SyncSchedule[] {
    return this.#byPeer.get(peer) ?? [];
  }

  set(schedules: readonly SyncSchedule[]): void {
    this.#all.clear();
    this.#byPeer.clear();
    this.#open.clear();
    for (const schedule of schedules) this.#insert(schedule);
    this.#waiting = schedules.filter(({ round }) => round === undefined).sort(byDueTime);
  }

  add(schedule: SyncSchedule): void {
    this.#insert(schedule);
    this.scheduleAt(schedule, schedule.dueMs);
  }

  remove(schedule: SyncSchedule): void {
    const left = this.of(schedule.peer).filter(each => each !== schedule);
    this.#all.delete(schedule);
    this.#byPeer.set(schedule.peer, left);
    this.#unqueue(schedule);
  }

  begin(schedule: SyncSchedule, round: SyncRound): void {
    this.#unqueue(schedule);
    schedule.begin(round);
    this.#open.add(schedule);
  }

  /** Sets the due time of the schedule's next round, in monotonic ms. A round in progress continues. */
  scheduleAt(schedule: SyncSchedule, dueMs: number): void {
    if (schedule.round === undefined) this.#unqueue(schedule);
    schedule.dueMs = dueMs;
    if (schedule.round !== undefined) return;
    const earlier = this.#waiting.findLastIndex(each => byDueTime(each, schedule) < 0);
    this.#waiting.splice(earlier + 1, 0, schedule);
  }

  /** The schedules that are due or have a round in progress, longest overdue first. */
  active(nowMs: number): readonly SyncSchedule[] {
    if (this.#open.size === 0 && !this.#isDue(nowMs)) return [];
    const end = this.#waiting.findIndex(({ dueMs }) => dueMs > nowMs);
    const due = this.#waiting.slice(0, end < 0 ? undefined : end);
    return this.#open.size === 0 ? due : [...due, ...this.#open].sort(byDueTime);
  }

  #isDue(nowMs: number): boolean {
    const first = this.#waiting[0];
    return first !== undefined && first.dueMs <= nowMs;
  }

  #insert(schedule: SyncSchedule): void {
    schedule.order = this.#nextOrder++;
    this.#all.add(schedule);
    this.#byPeer.set(schedule.peer, [...this.of(schedule.peer), schedule]);
    if (schedule.round !== undefined) this.#open.add(schedule);
  }

  #unqueue(schedule: SyncSchedule): void {
    if (this.#open.delete(schedule)) return;
    const index = this.#waiting.indexOf(schedule);
    if (index >= 0) this.#waiting.splice(index, 1);
  }
}

function byDueTime(a: SyncSchedule, b: SyncSchedule): number {
  return a.dueMs - b.dueMs || a.order - b.order;
}
