import { fnv1a } from '../../lib/fnv1a.ts';
import type { NodeName, PeerIdentity } from '../../lib/ports/outbox.ts';
import type { ClusterMember } from '../topology/cluster.ts';
import {
  type Condition,
  compareMembers,
  type MemberState,
  type ProcessIncarnation,
  STATUS_RANK,
  unknownMember,
} from './member.ts';
import { Suspicion } from './suspicion.ts';
import { memberOf, NUMBER_LIMIT, type Rumor, rumorOf } from './swim-messages.ts';
import { minSuspicionMs, type SwimTimings } from './swim-options.ts';

/** Called after each change of the table. */
export interface MemberTablePorts {
  /** Another member's state has changed. */
  changed(before: MemberState, after: MemberState): void;
  /** One more member has confirmed a suspicion. */
  confirmed(name: NodeName): void;
  /** Notifies a suspect of the suspicion, so that it can refute it. */
  notifySuspect(name: NodeName): void;
  /** The sender of a rumor holds a state of this node that has been refuted. */
  peerIsOutdated(): void;
  /** This node's own state has changed. `contradicts`: the change refutes a rumor. */
  selfChanged(contradicts: boolean): void;
  /** A later process with this node's name has superseded this one. */
  superseded(by: MemberState): void;
}

/**
 * A process younger than this may not yet have heard of a predecessor with a higher boot number, which exists if the
 * clock was ahead when the predecessor started.
 */
const NEWCOMER_MS = 60_000;

/**
 * A diskless process that learns of a predecessor takes its boot number + 1000, so that restarts from the predecessor's
 * disk (+1 each) still sort lower. A process leaps only once, because two live processes of one name may each mistake
 * the other for the predecessor.
 */
const BOOT_NUMBER_LEAP = 1_000;

/** How many earlier actors are remembered for each name. */
export const FORMER_ACTORS = 8;

export interface ProcessStart {
  /** Wall time, Unix ms. */
  readonly atMs: number;
  /** How long the process ran before it became a member, by the monotonic clock. */
  readonly waitedMs?: number;
  /** The earlier processes on this disk; undefined without a disk, or with an empty one. */
  readonly former: FormerProcesses | undefined;
}

/** What the earlier processes on this disk have persisted. */
export interface FormerProcesses {
  /** Oldest first. */
  readonly actors: readonly string[];
  /** The last boot number of the last process. */
  readonly bootNumber: number;
  /** The last known process of each other member. */
  readonly incarnations: ReadonlyMap<NodeName, ProcessIncarnation>;
}

/**
 * The boot number of a new process: the wall time if it has no data, otherwise one more than the last process on its
 * disk. So a process with an old disk sorts below any that has started empty since. That one, like the other members,
 * has lost track of writes and deletions that the old disk may still hold.
 */
export function firstBootNumber({ atMs, former }: ProcessStart): number {
  return former === undefined ? Math.max(1, Math.min(NUMBER_LIMIT / 2, Math.floor(atMs))) : former.bootNumber + 1;
}

/**
 * This node's view of all members, including itself, and the open suspicions. A state is only replaced by a greater one
 * (`compareMembers`), and only this node changes its own.
 */
export class MemberTable {
  readonly #timings: SwimTimings;
  readonly #ports: MemberTablePorts;
  readonly #members = new Map<NodeName, MemberState>();
  readonly #suspicions = new Map<NodeName, Suspicion>();
  /** The superseded actors of each name, oldest first. */
  readonly #replacedActors = new Map<NodeName, readonly string[]>();
  readonly #incarnations: ReadonlyMap<NodeName, ProcessIncarnation> | undefined;
  /** The start time; undefined if this process resumed from a disk, which lists its predecessors. */
  readonly #startedMs: number | undefined;
  readonly #waitedMs: number;
  /** The time of the first call. */
  #sinceMs: number | undefined;
  #self: MemberState;

  constructor(self: PeerIdentity, start: ProcessStart, timings: SwimTimings, ports: MemberTablePorts) {
    this.#timings = timings;
    this.#ports = ports;
    const bootNumber = firstBootNumber(start);
    this.#startedMs = start.former === undefined ? bootNumber : undefined;
    this.#waitedMs = start.waitedMs ?? 0;
    const { name, actor } = self;
    const condition: Condition = { rebuilding: false, clockOff: false };
    this.#self = { name, actor, bootNumber, incarnation: 0, status: 'alive', identity: self, ...condition };
    this.#members.set(name, this.#self);
    this.#replacedActors.set(name, start.former?.actors ?? []);
    this.#incarnations = start.former?.incarnations;
  }

  get self(): MemberState {
    return this.#self;
  }

  get size(): number {
    return this.#members.size;
  }

  all(): Iterable<MemberState> {
    return this.#members.values();
  }

  of(name: NodeName): MemberState | undefined {
    return this.#members.get(name);
  }

  /** Sets the member list. New members are `unknown`; the state of removed ones is discarded. */
  setMembers(members: readonly ClusterMember[]): void {
    const names = new Set(members.map(member => member.name));
    for (const name of this.#members.keys()) {
      if (names.has(name) || name === this.#self.name) continue;
      this.#members.delete(name);
      this.#suspicions.delete(name);
      this.#replacedActors.delete(name);
    }
    for (const member of members) {
      const { name } = member;
      if (this.#members.has(name)) continue;
      this.#members.set(name, unknownMember(member, this.#self.identity.clusterId, this.#incarnations?.get(name)));
    }
  }

  /** Whether a later process of the same name has replaced this one. */
  isSuperseded({ name, actor }: Pick<PeerIdentity, 'name' | 'actor'>): boolean {
    return this.#replacedActors.get(name)?.includes(actor) === true && this.#members.get(name)?.actor !== actor;
  }

  /** The rumor about a member; undefined while it is `unknown`. */
  rumorAbout(name: NodeName): Rumor | undefined {
    const member = this.#members.get(name);
    if (member === undefined || member.status === 'unknown') return undefined;
    return rumorOf(member, this.#suspicions.get(name)?.witnesses ?? []);
  }

  rumors(): Rumor[] {
    return [...this.#members.keys()].flatMap(name => {
      const rumor = this.rumorAbout(name);
      return rumor === undefined ? [] : [rumor];
    });
  }

  /** A hash of all known states, equal on nodes with equal tables; an unsigned 32-bit integer. */
  digest(): number {
    let sum = 0;
    for (const { name, actor, bootNumber, incarnation, status } of this.#members.values())
      if (status !== 'unknown') sum = (sum + fnv1a(`${name} ${actor} ${bootNumber} ${incarnation} ${status}`)) >>> 0;
    return sum;
  }

  /** The local states that are missing from `rumors` or newer than theirs. */
  newerThan(rumors: readonly Rumor[]): Rumor[] {
    const heard = new Map(rumors.map(rumor => [rumor[0], this.#memberOf(rumor)]));
    return this.rumors().filter(rumor => {
      const theirs = heard.get(rumor[0]);
      return theirs === undefined || compareMembers(this.#members.get(rumor[0])!, theirs) > 0;
    });
  }

  applyRumor(rumor: Rumor, nowMs: number): void {
    this.#sinceMs ??= nowMs;
    const held = this.#members.get(rumor[0]);
    if (held === undefined || (held !== this.#self && isKnown(rumor, held))) return;
    const heard = this.#memberOf(rumor);
    if (held === this.#self) return this.#applyRumorAboutSelf(heard, nowMs);
    const order = compareMembers(heard, held);
    if (heard.actor !== held.actor) this.#recordSuperseded(heard.name, order > 0 ? held.actor : heard.actor);
    if (order > 0) this.#update(heard, rumor[12], nowMs);
    else if (order === 0 && heard.status === 'suspect') this.#addWitnesses(heard.name, rumor[12]);
    // The rumor is about a process older than the one recorded on this node's disk. That process must learn of its
    // successor, even if the successor has been silent since this node started.
    else if (held.status === 'unknown' && heard.actor !== held.actor)
      this.#update({ ...held, status: 'suspect' }, [this.#self.name], nowMs);
  }

  /** Records a failed probe by this node. */
  suspect(name: NodeName, nowMs: number): void {
    const held = this.#members.get(name);
    if (held?.status === 'alive') this.#update({ ...held, status: 'suspect' }, [this.#self.name], nowMs);
    else if (held?.status === 'suspect') this.#addWitnesses(name, [this.#self.name]);
  }

  /** Declares suspects dead after their timeout, and notifies them of the suspicion before that. */
  expireSuspicions(nowMs: number): void {
    this.#sinceMs ??= nowMs;
    if (this.#suspicions.size === 0) return;
    let alive = -1;
    for (const { status } of this.#members.values()) if (status === 'alive') alive++;
    const expected = Math.min(this.#timings.confirmations, alive);
    const minMs = minSuspicionMs(this.#timings, this.#members.size);
    const maxMs = minMs * this.#timings.maxSuspicionFactor;
    for (const [name, suspicion] of this.#suspicions) {
      if (suspicion.isTimeToNotify(nowMs, minMs)) this.#ports.notifySuspect(name);
      if (nowMs >= suspicion.deadlineMs(expected, minMs, maxMs))
        this.#update({ ...this.#members.get(name)!, status: 'dead' }, [], nowMs);
    }
  }

  /** Extends the timeouts after a local stall, during which no refutation could be received. */
  postpone(ms: number): void {
    for (const suspicion of this.#suspicions.values()) suspicion.postpone(ms);
  }

  /** Sets the condition that this node advertises. */
  setCondition(condition: Condition): void {
    const { rebuilding, clockOff } = this.#self;
    if (condition.rebuilding !== rebuilding || condition.clockOff !== clockOff) this.#changeSelf(condition, false);
  }

  leave(): void {
    if (this.#self.status !== 'left') this.#changeSelf({ status: 'left' }, false);
  }

  #memberOf(rumor: Rumor): MemberState {
    return memberOf(rumor, this.#self.identity.clusterId);
  }

  #update(after: MemberState, witnesses: readonly NodeName[], nowMs: number): void {
    const before = this.#members.get(after.name)!;
    this.#members.set(after.name, after);
    if (after.status === 'suspect') this.#suspicions.set(after.name, new Suspicion(nowMs, witnesses));
    else this.#suspicions.delete(after.name);
    this.#ports.changed(before, after);
  }

  #recordSuperseded(name: NodeName, actor: string): void {
    const former = this.#replacedActors.get(name) ?? [];
    if (actor !== '' && !former.includes(actor))
      this.#replacedActors.set(name, [...former, actor].slice(-FORMER_ACTORS));
  }

  #addWitnesses(name: NodeName, witnesses: readonly NodeName[]): void {
    const suspicion = this.#suspicions.get(name);
    let news = false;
    for (const witness of witnesses) if (suspicion?.confirm(witness)) news = true;
    if (news) this.#ports.confirmed(name);
  }

  /** Ignores, refutes or accepts a rumor about this node. */
  #applyRumorAboutSelf(heard: MemberState, nowMs: number): void {
    const self = this.#self;
    const order = compareMembers(heard, self);
    if (order < 0 && heard.status !== 'alive') this.#ports.peerIsOutdated();
    if (self.status === 'left' || order <= 0) return;
    const step = self.bootNumber === this.#startedMs ? BOOT_NUMBER_LEAP : 1;
    if (heard.bootNumber + step >= NUMBER_LIMIT || heard.incarnation + 1 >= NUMBER_LIMIT) return;
    if (heard.actor === self.actor) {
      const incarnation = Math.max(self.incarnation, heard.incarnation) + 1;
      this.#changeSelf({ bootNumber: Math.max(self.bootNumber, heard.bootNumber), incarnation }, true);
    } else if (this.#isEarlierProcess(heard, nowMs)) this.#changeSelf({ bootNumber: heard.bootNumber + step }, true);
    else this.#ports.superseded(heard);
  }

  /**
   * Whether another actor of this name is a predecessor, which this process may outrank. It is if
   * - it used this disk before, or
   * - this process is diskless, became a member less than 60 s ago, and the other's start lies in the future: the clock
   *   was stepped back in between.
   *
   * Any other actor supersedes this process, which may hold data whose tombstones have been garbage collected.
   */
  #isEarlierProcess({ name, actor, bootNumber }: MemberState, nowMs: number): boolean {
    if (this.isSuperseded({ name, actor })) return true;
    const ageMs = nowMs - (this.#sinceMs ?? nowMs);
    if (this.#startedMs === undefined || ageMs >= NEWCOMER_MS) return false;
    return bootNumber > this.#startedMs + this.#waitedMs + ageMs;
  }

  #changeSelf(change: Partial<MemberState>, contradicts: boolean): void {
    this.#self = { ...this.#self, incarnation: this.#self.incarnation + 1, ...change };
    this.#members.set(this.#self.name, this.#self);
    this.#ports.selfChanged(contradicts);
  }
}

/** Whether a rumor carries nothing new, as most do. A fast path of `compareMembers` that allocates no `MemberState`. */
function isKnown([, actor, bootNumber, incarnation, status]: Rumor, held: MemberState): boolean {
  if (actor !== held.actor || bootNumber !== held.bootNumber) return false;
  const order = incarnation - held.incarnation || status - STATUS_RANK[held.status];
  // A suspicion may carry a new witness.
  return order < 0 || (order === 0 && held.status !== 'suspect');
}
