import { AssertionError, assert } from '../lib/assert.ts';
import { ByteArena } from '../lib/byte-arena.ts';
import { adopt } from '../lib/own-bytes.ts';
import { ConfigurationHistory } from './configuration-history.ts';
import { type Entry, type EntryBody, entriesWithin, entryBytes, type Position } from './entry.ts';
import type { SnapshotMeta } from './snapshot.ts';

const MAX_BLOCK_BYTES = 64 << 10;

/**
 * One member's log in memory: all entries after the newest snapshot, and some retained entries before it.
 *
 *     base     snapshot     applied     commit      stable     unpersisted     last
 *      │ retained │            │           │           │            │            │
 *      ┴──────────┴────────────┴───────────┴───────────┴────────────┴────────────┴──▶ index
 *
 * - `applied`: the last entry handed out to be applied. `applied` ≤ `commit` ≤ `last`.
 * - `stable`: the last entry known to be on this member's disk. Later entries below `#unpersisted` have been handed out
 *   to be persisted; the rest will be. A leader counts itself towards a majority only up to `stable`, so `commit` may
 *   be above it.
 *
 * The caller bounds its size, `bytes`, by calling `compact`, and may keep what that drops as `OlderEntries`.
 */
export class Log {
  /** The position before the first entry. */
  #base: Position;
  #entries: Entry[];
  #snapshot: SnapshotMeta;
  #bytes = 0;
  readonly #arena = new ByteArena();
  /** The size in bytes right after the last compaction. */
  #compactedBytes = 0;
  #commit: number;
  #applied: number;
  #stable: number;
  /** The first index that has to be handed out to be persisted. */
  #unpersisted: number;
  /** The last entry that was handed out and is not known to be durable yet. */
  #handedOut: Position | undefined;
  /** The leader of this term knows that this member acknowledged all entries up to this index. */
  #acknowledged: Position = { index: 0, term: 0 };
  #hasHadGap = false;
  #floor: Position | undefined;
  readonly configurations: ConfigurationHistory;

  /**
   * Starts from a snapshot and the entries after it, as they were on disk.
   *
   * @param applied the last entry that the state machine already contains.
   */
  constructor(snapshot: SnapshotMeta, entries: readonly Entry[], applied = snapshot.index, floor?: Position) {
    const { index, term, configuration } = snapshot;
    this.#base = { index, term };
    this.#snapshot = snapshot;
    this.#floor = floor;
    this.#entries = [];
    this.configurations = new ConfigurationHistory(index, configuration);
    for (const entry of entries) this.#push(entry.index, entry.term, entry);
    assert(
      applied >= index && applied <= this.last,
      `Cannot have applied ${applied}: the log is ${index} to ${this.last}`,
    );
    this.#commit = applied;
    this.#applied = applied;
    this.#stable = this.last;
    this.#unpersisted = this.last + 1;
  }

  get first(): number {
    return this.#base.index + 1;
  }

  get last(): number {
    return this.#base.index + this.#entries.length;
  }

  get lastTerm(): number {
    return this.#entries.at(-1)?.term ?? this.#base.term;
  }

  get commit(): number {
    return this.#commit;
  }

  get applied(): number {
    return this.#applied;
  }

  get stable(): number {
    return this.#stable;
  }

  /** The newest snapshot, made by this member or received from a leader. */
  get snapshot(): SnapshotMeta {
    return this.#snapshot;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** The growth since the last compaction. */
  get grownBytes(): number {
    return this.#bytes - this.#compactedBytes;
  }

  /** Undefined unless the entry is in memory. */
  at(index: number): Entry | undefined {
    return index >= this.first && index <= this.last ? this.slice(index, index)[0] : undefined;
  }

  /** The term of the entry at `index`; undefined if the log does not have that index. */
  termAt(index: number): number | undefined {
    if (index === this.#base.index) return this.#base.term;
    return this.#entries[index - this.first]?.term;
  }

  has({ index, term }: Position): boolean {
    return this.termAt(index) === term;
  }

  /** How many of the latest applied entries it takes to have this many bytes; all of them if they have fewer. */
  countLatest(bytes: number): number {
    let count = 0;
    for (let at = this.#applied - this.first, sum = 0; at >= 0 && sum < bytes; at--, count++)
      sum += entryBytes(this.#entries[at]!);
    return count;
  }

  /** The entries from `from` to `to`, both included, up to `maxBytes` but at least one. */
  slice(from: number, to: number, maxBytes = Number.POSITIVE_INFINITY): Entry[] {
    const { first, last } = this;
    // `assert` would format these numbers several times for each entry.
    if (from < first || to > last)
      throw new AssertionError(`Cannot read ${from} to ${to}: the log is ${first} to ${last}`);
    return entriesWithin(this.#entries, from - first, to - first + 1, maxBytes);
  }

  /**
   * Whether a log that ends at `last` is at least as up to date as this one: the higher last term wins, then the higher
   * last index (§5.4.1). Entries that this member has acknowledged, and has lost or discarded, still count.
   */
  isUpToDate(last: Position): boolean {
    const own = this.hasGap ? this.#acknowledged : { index: this.last, term: this.lastTerm };
    return isAtLeast(last, own) && (!this.isBelowFloor || isAtLeast(last, this.#floor!));
  }

  /** Records a heartbeat's commit index, which never exceeds what this member has acknowledged. */
  hadAcknowledged(position: Position): void {
    // The disk has not lost what was discarded on purpose.
    if (this.isDiscarded && position.index < this.#floor!.index) return;
    if (position.index > this.#acknowledged.index) this.#acknowledged = position;
    this.#hasHadGap ||= this.hasGap;
  }

  /**
   * Whether the disk has lost acknowledged entries at the tail. A majority may have relied on them, so until the leader
   * has resent them, this member must not help elect a candidate that lacks them.
   */
  get hasGap(): boolean {
    return this.last < this.#acknowledged.index;
  }

  /** Whether `hasGap` has been true since this member started. */
  get hasHadGap(): boolean {
    return this.#hasHadGap;
  }

  append(term: number, body: EntryBody): void {
    if (term < this.lastTerm)
      throw new AssertionError(`Cannot append at term ${term}: the log is at term ${this.lastTerm}`);
    this.#push(this.last + 1, term, body);
  }

  /**
   * Appends a leader's entries if the log has `previous` (§5.3). Entries that agree stay, the first conflicting entry
   * and all after it are replaced.
   *
   * @returns the last index that now agrees with the leader's log; undefined if the log does not have `previous`.
   */
  accept(previous: Position, entries: readonly Entry[]): number | undefined {
    if (!this.has(previous)) return undefined;
    const unknown = entries.findIndex(entry => !this.has(entry));
    if (unknown >= 0) {
      const { index } = entries[unknown]!;
      if (index <= this.last) this.#truncateFrom(index);
      for (const entry of entries.slice(unknown)) this.#push(entry.index, entry.term, entry);
    }
    return previous.index + entries.length;
  }

  /**
   * The last position at which this log and another one can agree, given a position of the other log: the last entry up
   * to that index whose term is not greater than that term. Every entry between has a greater term here than the other
   * log can have there (§5.3, "the protocol can be optimized").
   */
  latestPossibleMatch({ index, term }: Position): Position {
    let at = Math.min(index, this.last);
    while (at > this.#base.index && this.termAt(at)! > term) at--;
    return { index: at, term: this.termAt(at) ?? 0 };
  }

  commitTo(index: number): void {
    if (index <= this.#commit) return;
    if (index > this.last) throw new AssertionError(`Cannot commit ${index}: the log ends at ${this.last}`);
    this.#commit = index;
  }

  /** The next committed entries to apply. They count as applied from now on. */
  takeCommitted(maxBytes: number): Entry[] {
    if (this.#applied === this.#commit) return [];
    const entries = this.slice(this.#applied + 1, this.#commit, maxBytes);
    this.#applied += entries.length;
    return entries;
  }

  /** The entries that have to be persisted next. They replace whatever the disk has at their indexes and after them. */
  takeUnpersisted(): Entry[] {
    if (this.#stable === this.last) return [];
    const entries = this.slice(this.#unpersisted, this.last);
    this.#unpersisted = this.last + 1;
    this.#handedOut = { index: this.last, term: this.lastTerm };
    return entries;
  }

  /**
   * The entries handed out last are durable. Entries that were overwritten in the meantime are not stable; their
   * replacements are handed out next.
   */
  persisted(): void {
    const handedOut = this.#handedOut;
    this.#handedOut = undefined;
    if (handedOut !== undefined && handedOut.index < this.#unpersisted && this.has(handedOut))
      this.#stable = handedOut.index;
  }

  /** The metadata of a snapshot of the state after the entry at `index`. */
  snapshotMeta(index: number): SnapshotMeta {
    assert(
      index >= this.#snapshot.index && index <= this.#applied,
      `Cannot snapshot ${index}: ${this.#applied} are applied`,
    );
    return { index, term: this.termAt(index)!, configuration: this.configurations.at(index) };
  }

  /**
   * Drops the entries that a durable snapshot covers, except the last `retained`. Ignores a snapshot that is not newer
   * than the current one.
   */
  compact(snapshot: SnapshotMeta, retained: number): void {
    const { index } = snapshot;
    if (index < this.#snapshot.index) return;
    assert(index <= this.#applied && this.has(snapshot), `Cannot compact to ${index}: it is not what was applied`);
    this.#snapshot = snapshot;
    this.configurations.compact(index);
    const base = Math.max(this.#base.index, index - retained);
    const term = this.termAt(base)!;
    for (const entry of this.#entries.splice(0, base - this.#base.index)) this.#bytes -= entryBytes(entry);
    this.#base = { index: base, term };
    this.#compactedBytes = this.#bytes;
  }

  /** Installs a leader's snapshot in place of the whole log. */
  restore(snapshot: SnapshotMeta): void {
    assert(snapshot.index > this.#commit, `Cannot restore ${snapshot.index}: ${this.#commit} are committed`);
    this.#restart(snapshot);
  }

  /**
   * Empties the log, because the state machine makes room for a snapshot that has begun to arrive. An empty log matches
   * no leader's, so if the transfer breaks off, the next leader sends a snapshot too. The member stays in the group.
   *
   * @param snapshot a committed position that this log lacks. It becomes the `floor`.
   */
  discard({ index, term }: Position): void {
    assert(!this.has({ index, term }), `Cannot discard the log: it has entry ${index}`);
    if (index > (this.#floor?.index ?? 0)) this.#floor = { index, term };
    this.#restart({ index: 0, term: 0, configuration: this.configurations.latest });
  }

  /** Whether the log is empty after `discard`. */
  get isDiscarded(): boolean {
    return this.last === 0 && this.#floor !== undefined;
  }

  /**
   * Stands in for discarded entries in elections. Each of them that is committed precedes this position, so a candidate
   * that is up to date with it is also up to date with them. It is persisted, because the snapshot that finally arrives
   * may be an older one, from a new leader.
   */
  get floor(): Position | undefined {
    return this.#floor;
  }

  /** Whether this member knows of a committed entry that it lacks, and so cannot win an election. */
  get isBelowFloor(): boolean {
    return this.#floor !== undefined && this.last < this.#floor.index;
  }

  #restart(snapshot: SnapshotMeta): void {
    const { index, term } = snapshot;
    this.#entries = [];
    this.#bytes = 0;
    this.#compactedBytes = 0;
    this.#base = { index, term };
    this.#snapshot = snapshot;
    this.configurations.restart(index, snapshot.configuration);
    this.#commit = index;
    this.#applied = index;
    this.#stable = 0;
    this.#unpersisted = index + 1;
  }

  #push(index: number, term: number, body: EntryBody): void {
    if (index !== this.last + 1) throw new AssertionError(`Cannot append ${index}: the log ends at ${this.last}`);
    const entry: Entry =
      body.kind === 'command'
        ? { index, term, kind: 'command', proposal: body.proposal, data: this.#adopt(body.data) }
        : { ...body, index, term };
    this.#entries.push(entry);
    this.#bytes += entryBytes(entry);
    this.configurations.append(entry);
  }

  /** Entries leave in the order of their arrival, so short ones share blocks. These grow with the log. */
  #adopt(data: Uint8Array): Buffer {
    const blockBytes = Math.min(this.#bytes >>> 2, MAX_BLOCK_BYTES);
    if (data.length > blockBytes / 4) return adopt(data);
    const copy = this.#arena.allocate(data.length, blockBytes);
    copy.set(data);
    return copy;
  }

  #truncateFrom(index: number): void {
    assert(index > this.#commit, `Cannot drop entry ${index}: ${this.#commit} are committed`);
    for (const entry of this.#entries.splice(index - this.first)) this.#bytes -= entryBytes(entry);
    this.configurations.truncateFrom(index);
    this.#stable = Math.min(this.#stable, index - 1);
    this.#unpersisted = Math.min(this.#unpersisted, index);
  }
}

/** The order of logs by their last entries (§5.4.1). */
function isAtLeast(position: Position, other: Position): boolean {
  return position.term > other.term || (position.term === other.term && position.index >= other.index);
}
