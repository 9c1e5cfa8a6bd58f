import { fnv1a } from '../../lib/fnv1a.ts';
import type { NodeName, PeerIdentity } from '../../ports/outbox.ts';
import type { ClusterMember } from '../cluster.ts';
import {
  type Condition,
  compareMembers,
  type MemberState,
  type ProcessIncarnation,
  STATUS_RANK,
  unknownMember,
} from './member.ts';
import { Suspicion } from './suspicion.ts';
import { memberOf, NUMBER_LIMIT, type Rumour, rumourOf } from './swim-messages.ts';
import { minSuspicionMs, type SwimTimings } from './swim-options.ts';

/** Called after each change of the table. */
export interface MemberTablePorts {
  /** Another member's state has changed. */
  changed(before: MemberState, after: MemberState): void;
  /** One more member has confirmed a suspicion. */
  confirmed(name: NodeName): void;
  /** The suspect should hear of the suspicion, so that it can refute it. */
  askSuspect(name: NodeName): void;
  /** The sender of a rumour believes something about this node that this node has refuted. */
  peerIsOutdated(): void;
  /** This node's own state has changed. `contradicts`: it had to refute a rumour. */
  selfChanged(contradicts: boolean): void;
  /** A process of this node's name has started later and has taken its place. */
  superseded(by: MemberState): void;
}

/**
 * A process younger than this may not have heard of an earlier process of its name with a greater generation, which
 * exists if the clock was ahead at that start. An older process has heard of it.
 */
const NEWCOMER_MS = 60_000;

/**
 * A process without a disk that meets an earlier process of its name takes that one's generation + 1000. A restart from
 * the earlier process's disk (+1 at each start) then still sorts below it. A process does this only once: two living
 * processes of one name may each take the other for the earlier one.
 */
const GENERATION_LEAP = 1_000;

/** How many earlier actors are remembered for each name. */
export const FORMER_ACTORS = 8;

/** What a process knows at its start. */
export interface ProcessStart {
  /** Wall time, Unix ms. */
  readonly atMs: number;
  /** How long it has run before it became a member, by the monotonic clock. */
  readonly waitedMs?: number;
  /** The earlier processes on this disk; undefined without a disk, or with an empty one. */
  readonly former: FormerProcesses | undefined;
}

/** The processes that used this disk before, and what they knew. */
export interface FormerProcesses {
  /** The last process comes last. */
  readonly actors: readonly string[];
  /** The last generation of the last process. */
  readonly generation: number;
  /** The process of each other member that they last heard of. */
  readonly incarnations: ReadonlyMap<NodeName, ProcessIncarnation>;
}

/**
 * The generation of a new process. Without data it is the wall time. A process that continues from a disk takes one
 * more than the last process on that disk. So it sorts below any process that has started without data since: that one,
 * like the other members, has forgotten writes and deletions that the disk may still have.
 */
export function firstGeneration({ atMs, former }: ProcessStart): number {
  return former === undefined ? Math.max(1, Math.min(NUMBER_LIMIT / 2, Math.floor(atMs))) : former.generation + 1;
}

/**
 * This node's view of all members, itself included, and the running suspicions. A state is only replaced by a greater
 * one (`compareMembers`), except that only this node changes its own.
 */
export class MemberTable {
  readonly #timings: SwimTimings;
  readonly #ports: MemberTablePorts;
  readonly #members = new Map<NodeName, MemberState>();
  readonly #suspicions = new Map<NodeName, Suspicion>();
  /** The actors of each name that later ones have replaced; the last one comes last. */
  readonly #replacedActors = new Map<NodeName, readonly string[]>();
  readonly #incarnations: ReadonlyMap<NodeName, ProcessIncarnation> | undefined;
  /** The start time; undefined if this process continues from a disk, which knows the earlier processes. */
  readonly #startedMs: number | undefined;
  readonly #waitedMs: number;
  /** The time of the first call. */
  #sinceMs: number | undefined;
  #self: MemberState;

  constructor(self: PeerIdentity, start: ProcessStart, timings: SwimTimings, ports: MemberTablePorts) {
    this.#timings = timings;
    this.#ports = ports;
    const generation = firstGeneration(start);
    this.#startedMs = start.former === undefined ? generation : undefined;
    this.#waitedMs = start.waitedMs ?? 0;
    const { name, actor } = self;
    const condition: Condition = { rebuilding: false, clockOff: false };
    this.#self = { name, actor, generation, incarnation: 0, status: 'alive', identity: self, ...condition };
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

  /** Sets the members. New ones are `unknown`; the state of removed ones is forgotten. */
  setPlaces(places: readonly ClusterMember[]): void {
    const names = new Set(places.map(place => place.name));
    for (const name of this.#members.keys()) {
      if (names.has(name) || name === this.#self.name) continue;
      this.#members.delete(name);
      this.#suspicions.delete(name);
      this.#replacedActors.delete(name);
    }
    for (const place of places) {
      const { name } = place;
      if (this.#members.has(name)) continue;
      this.#members.set(name, unknownMember(place, this.#self.identity.clusterId, this.#incarnations?.get(name)));
    }
  }

  /** Whether a later process of the same name has replaced this one. */
  isSuperseded({ name, actor }: Pick<PeerIdentity, 'name' | 'actor'>): boolean {
    return this.#replacedActors.get(name)?.includes(actor) === true && this.#members.get(name)?.actor !== actor;
  }

  /** The rumour about a member; undefined while nothing is known of it. */
  rumourAbout(name: NodeName): Rumour | undefined {
    const member = this.#members.get(name);
    if (member === undefined || member.status === 'unknown') return undefined;
    return rumourOf(member, this.#suspicions.get(name)?.witnesses ?? []);
  }

  /** The rumours about all known members. */
  rumours(): Rumour[] {
    return [...this.#members.keys()].flatMap(name => {
      const rumour = this.rumourAbout(name);
      return rumour === undefined ? [] : [rumour];
    });
  }

  /** A hash of all known states, equal on nodes with equal tables; an unsigned 32-bit integer. */
  digest(): number {
    let sum = 0;
    for (const { name, actor, generation, incarnation, status } of this.#members.values())
      if (status !== 'unknown') sum = (sum + fnv1a(`${name} ${actor} ${generation} ${incarnation} ${status}`)) >>> 0;
    return sum;
  }

  /** The rumours that `rumours` lacks or has in an older state. */
  newerThan(rumours: readonly Rumour[]): Rumour[] {
    const heard = new Map(rumours.map(rumour => [rumour[0], this.#memberOf(rumour)]));
    return this.rumours().filter(rumour => {
      const theirs = heard.get(rumour[0]);
      return theirs === undefined || compareMembers(this.#members.get(rumour[0])!, theirs) > 0;
    });
  }

  applyRumour(rumour: Rumour, nowMs: number): void {
    this.#sinceMs ??= nowMs;
    const held = this.#members.get(rumour[0]);
    if (held === undefined || (held !== this.#self && isKnown(rumour, held))) return;
    const heard = this.#memberOf(rumour);
    if (held === this.#self) return this.#applyRumourAboutSelf(heard, nowMs);
    const order = compareMembers(heard, held);
    if (heard.actor !== held.actor) this.#noteReplaced(heard.name, order > 0 ? held.actor : heard.actor);
    if (order > 0) this.#update(heard, rumour[12], nowMs);
    else if (order === 0 && heard.status === 'suspect') this.#addWitnesses(heard.name, rumour[12]);
    // The heard process is older than the one that this node's disk remembers. It must hear of its successor, even if
    // nobody has heard of that one since this node started.
    else if (held.status === 'unknown' && heard.actor !== held.actor)
      this.#update({ ...held, status: 'suspect' }, [this.#self.name], nowMs);
  }

  /** This node's own probe of the member failed. */
  suspect(name: NodeName, nowMs: number): void {
    const held = this.#members.get(name);
    if (held?.status === 'alive') this.#update({ ...held, status: 'suspect' }, [this.#self.name], nowMs);
    else if (held?.status === 'suspect') this.#addWitnesses(name, [this.#self.name]);
  }

  /** Declares suspects dead whose timeout is over, and tells suspects of their suspicion before that. */
  expireSuspicions(nowMs: number): void {
    this.#sinceMs ??= nowMs;
    if (this.#suspicions.size === 0) return;
    let alive = -1;
    for (const { status } of this.#members.values()) if (status === 'alive') alive++;
    const expected = Math.min(this.#timings.confirmations, alive);
    const minMs = minSuspicionMs(this.#timings, this.#members.size);
    const maxMs = minMs * this.#timings.maxSuspicionFactor;
    for (const [name, suspicion] of this.#suspicions) {
      if (suspicion.isTimeToAsk(nowMs, minMs)) this.#ports.askSuspect(name);
      if (nowMs >= suspicion.deadlineMs(expected, minMs, maxMs))
        this.#update({ ...this.#members.get(name)!, status: 'dead' }, [], nowMs);
    }
  }

  /** This node stalled for this long and could not hear refutations: moves the timeouts. */
  postpone(ms: number): void {
    for (const suspicion of this.#suspicions.values()) suspicion.postpone(ms);
  }

  /** Sets what this node says of its own condition. */
  setCondition(condition: Condition): void {
    const { rebuilding, clockOff } = this.#self;
    if (condition.rebuilding !== rebuilding || condition.clockOff !== clockOff) this.#changeSelf(condition, false);
  }

  leave(): void {
    if (this.#self.status !== 'left') this.#changeSelf({ status: 'left' }, false);
  }

  #memberOf(rumour: Rumour): MemberState {
    return memberOf(rumour, this.#self.identity.clusterId);
  }

  #update(after: MemberState, witnesses: readonly NodeName[], nowMs: number): void {
    const before = this.#members.get(after.name)!;
    this.#members.set(after.name, after);
    if (after.status === 'suspect') this.#suspicions.set(after.name, new Suspicion(nowMs, witnesses));
    else this.#suspicions.delete(after.name);
    this.#ports.changed(before, after);
  }

  #noteReplaced(name: NodeName, actor: string): void {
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

  /** Ignores, refutes or obeys a rumour about this node. */
  #applyRumourAboutSelf(heard: MemberState, nowMs: number): void {
    const self = this.#self;
    const order = compareMembers(heard, self);
    if (order < 0 && heard.status !== 'alive') this.#ports.peerIsOutdated();
    if (self.status === 'left' || order <= 0) return;
    const step = self.generation === this.#startedMs ? GENERATION_LEAP : 1;
    if (heard.generation + step >= NUMBER_LIMIT || heard.incarnation + 1 >= NUMBER_LIMIT) return;
    if (heard.actor === self.actor) {
      const incarnation = Math.max(self.incarnation, heard.incarnation) + 1;
      this.#changeSelf({ generation: Math.max(self.generation, heard.generation), incarnation }, true);
    } else if (this.#isEarlierProcess(heard, nowMs)) this.#changeSelf({ generation: heard.generation + step }, true);
    else this.#ports.superseded(heard);
  }

  /**
   * Whether another actor of this name is an earlier process, so that this one may sort above it. It is if
   * - it used this disk before, or
   * - this process has no disk, became a member less than 60 s ago, and by its clock the other one has yet to start: the clock was
   *   set back in between.
   *
   * Any other actor has taken this node's place: this process may have data that the other members have deleted and
   * forgotten.
   */
  #isEarlierProcess({ name, actor, generation }: MemberState, nowMs: number): boolean {
    if (this.isSuperseded({ name, actor })) return true;
    const ageMs = nowMs - (this.#sinceMs ?? nowMs);
    if (this.#startedMs === undefined || ageMs >= NEWCOMER_MS) return false;
    return generation > this.#startedMs + this.#waitedMs + ageMs;
  }

  #changeSelf(change: Partial<MemberState>, contradicts: boolean): void {
    this.#self = { ...this.#self, incarnation: this.#self.incarnation + 1, ...change };
    this.#members.set(this.#self.name, this.#self);
    this.#ports.selfChanged(contradicts);
  }
}

/**
 * Whether a rumour contains nothing new, like most. The same as `compareMembers` for one actor, without creating a
 * `MemberState`.
 */
function isKnown([, actor, generation, incarnation, status]: Rumour, held: MemberState): boolean {
  if (actor !== held.actor || generation !== held.generation) return false;
  const order = incarnation - held.incarnation || status - STATUS_RANK[held.status];
  // Another witness of a suspicion is news.
  return order < 0 || (order === 0 && held.status !== 'suspect');
}
