import type { Clock } from '../../lib/ports/clock.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import {
  compareStamps,
  MAX_ENTRIES_PER_MESSAGE,
  type SettingEntry,
  type SettingMessage,
} from '../messages/setting-messages.ts';

/** An unacknowledged message is retransmitted after this time, plus the round trip to another region. */
const RESEND_MS = 100;

/** A message is complete once its values exceed this length. */
const MESSAGE_LENGTH = 16_384;

/** The number of empty entries (tombstones) kept. A node that missed more deletions may resurrect an entry. */
const MAX_TOMBSTONES = 10_000;

export interface SharedSettingsHost {
  readonly self: NodeName;
  readonly clock: Clock;
  /** How long a change waits for the members. */
  readonly timeoutMs: number;
  /** Whether a change waits for this peer's acknowledgement. */
  isAwaited(peer: NodeName): boolean;
  /** 0 within this node's region. */
  roundTripMs(peer: NodeName): number;
  /** Whether dropping this name's empty entry would make the configuration apply again. */
  overridesConfig(name: string): boolean;
  send(to: NodeName, message: SettingMessage): void;
  /** Called with the newer entries that the node has adopted. */
  changed(entries: readonly SettingEntry[]): void;
  /** Calls back once the changes are durable on this node; possibly never. */
  whenDurable(done: () => void): void;
}

/** The entries that a peer may lack. */
interface Backlog {
  readonly names: Set<string>;
  /** The last message, until the peer acknowledges it. */
  sent: { readonly id: number; readonly entries: readonly SettingEntry[]; readonly atMs: number } | undefined;
}

interface Waiting {
  readonly names: readonly string[];
  readonly untilMs: number;
  isDurable: boolean;
  readonly done: (unacknowledged: readonly NodeName[]) => void;
}

/**
 * Cluster-wide values set by clients: `notify-keyspace-events` and ACL users. This is a last-write-wins map, which
 * every node holds in full and persists. Nodes forward entries that are new to them, and send everything when a link
 * comes up. That includes links to non-members, so a joining node has the users before it is admitted.
 *
 * The placement group could decide these values too, but clients set them at every startup, which would bloat its log.
 */
export class SharedSettings {
  readonly #host: SharedSettingsHost;
  readonly #entries = new Map<string, SettingEntry>();
  /** One per connected peer. */
  readonly #backlogs = new Map<NodeName, Backlog>();
  #waiting: Waiting[] = [];
  #latestMs = 0;
  #lastId = 0;

  constructor(host: SharedSettingsHost) {
    this.#host = host;
  }

  get entries(): ReadonlyMap<string, SettingEntry> {
    return this.#entries;
  }

  /**
   * @param done called once the values are durable here and acknowledged by all reachable members, or after the timeout
   * with the nodes that have not acknowledged.
   */
  set(values: ReadonlyMap<string, string>, done: Waiting['done']): void {
    const { self, clock, timeoutMs, whenDurable } = this.#host;
    const atMs = Math.max(this.#latestMs + 1, Math.floor(clock.wallMs()));
    const waiting = { names: [...values.keys()], untilMs: clock.monotonicMs() + timeoutMs, isDurable: false, done };
    this.merge(Array.from(values, ([name, value]) => ({ name, value, atMs, by: self })));
    for (const [peer, backlog] of this.#backlogs) this.#send(peer, backlog);
    this.#waiting.push(waiting);
    whenDurable(() => {
      waiting.isDurable = true;
      this.#completeReady();
    });
  }

  /** Adopts the entries that are newer than this node's. @param from a peer that already has them. */
  merge(entries: readonly SettingEntry[], from?: NodeName): void {
    const later = entries.filter(entry => compareStamps(entry, this.#entries.get(entry.name)) > 0);
    for (const entry of later) {
      this.#entries.set(entry.name, entry);
      this.#latestMs = Math.max(this.#latestMs, entry.atMs);
      for (const [peer, { names }] of this.#backlogs) if (peer !== from) names.add(entry.name);
    }
    if (later.length === 0) return;
    this.#pruneTombstones();
    this.#host.changed(later);
  }

  #pruneTombstones(): void {
    if (this.#entries.size <= MAX_TOMBSTONES) return;
    const empty = [...this.#entries.values()].filter(({ value }) => value === '').sort(compareStamps);
    for (const { name } of empty.slice(0, -MAX_TOMBSTONES))
      if (!this.#host.overridesConfig(name)) this.#entries.delete(name);
  }

  receive(from: NodeName, message: SettingMessage): void {
    if (message.type === 'entries') {
      this.merge(message.entries, from);
      return this.#host.send(from, { type: 'merged', id: message.id });
    }
    const backlog = this.#backlogs.get(from);
    if (backlog?.sent?.id !== message.id) return;
    for (const entry of backlog.sent.entries)
      if (this.#entries.get(entry.name) === entry) backlog.names.delete(entry.name);
    backlog.sent = undefined;
    this.#send(from, backlog);
    this.#completeReady();
  }

  /** The peer may have missed values or restarted. It gets all entries, sorted by name. */
  linkUp(peer: NodeName): void {
    const backlog = { names: new Set([...this.#entries.keys()].sort()), sent: undefined };
    this.#backlogs.set(peer, backlog);
    this.#send(peer, backlog);
  }

  linkDown(peer: NodeName): void {
    this.#backlogs.delete(peer);
  }

  tick(): void {
    for (const [peer, backlog] of this.#backlogs) this.#send(peer, backlog);
    if (this.#waiting.length > 0) this.#completeReady();
  }

  /** At most one message per peer is in flight. */
  #send(to: NodeName, backlog: Backlog): void {
    if (backlog.names.size === 0) return;
    const atMs = this.#host.clock.monotonicMs();
    if (backlog.sent !== undefined && atMs - backlog.sent.atMs < RESEND_MS + this.#host.roundTripMs(to)) return;
    // A retry keeps its id: the first acknowledgement may merely be late.
    const { id, entries } = backlog.sent ?? { id: ++this.#lastId, entries: this.#nextEntries(backlog.names) };
    backlog.sent = { id, entries, atMs };
    this.#host.send(to, { type: 'entries', id, entries });
  }

  #nextEntries(names: Set<string>): readonly SettingEntry[] {
    const entries: SettingEntry[] = [];
    let length = 0;
    for (const name of names) {
      const entry = this.#entries.get(name);
      if (entry === undefined) names.delete(name);
      else entries.push(entry);
      length += entry?.value.length ?? 0;
      if (length > MESSAGE_LENGTH || entries.length === MAX_ENTRIES_PER_MESSAGE) break;
    }
    return entries;
  }

  #completeReady(): void {
    const nowMs = this.#host.clock.monotonicMs();
    const ready = this.#waiting.filter(each => nowMs >= each.untilMs || this.#unacknowledged(each).length === 0);
    this.#waiting = this.#waiting.filter(each => !ready.includes(each));
    for (const each of ready) each.done(this.#unacknowledged(each));
  }

  #unacknowledged({ names, isDurable }: Waiting): readonly NodeName[] {
    const unacknowledged = isDurable ? [] : [this.#host.self];
    for (const [peer, backlog] of this.#backlogs)
      if (this.#host.isAwaited(peer) && names.some(name => backlog.names.has(name))) unacknowledged.push(peer);
    return unacknowledged;
  }
}
