import { fieldsOf, isActor, isBelow } from '../../lib/message-schemas.ts';
import type { DiskDone, DiskFailure, TableDisk } from '../../lib/ports/disk.ts';
import type { Rewrite, RewriteBudget } from '../../lib/rewrite.ts';
import type { MemberId } from '../configuration.ts';
import type { Effects, HardState } from '../effects.ts';
import { type Entry, entryBytes } from '../entry.ts';
import type { SnapshotMeta } from '../snapshot.ts';
import { packEntry, packToView, unpack } from './packed.ts';
import { parseEntry, parsePosition, parseSnapshotMeta } from './raft-wire.ts';

/** A member's snapshot: the state after the entry at its position. */
export interface GroupSnapshot {
  readonly meta: SnapshotMeta;
  readonly bytes: Uint8Array;
}

/** A member of a Raft group, as loaded from disk. */
export interface StoredGroup {
  /** The actor that created the log. */
  readonly id: MemberId;
  readonly hardState: HardState;
  readonly snapshot: GroupSnapshot;
  /** All entries after the snapshot. */
  readonly entries: readonly Entry[];
}

/** The result of loading a group's log: nothing, a complete log, or the reason why it was discarded. */
export interface RestoredGroup {
  readonly stored: StoredGroup | undefined;
  readonly discardReason: string | undefined;
}

/** The byte after the prefix of a key. An entry's key ends with its index, big-endian. */
const KEY = { member: 1, state: 2, snapshot: 3, entry: 4 } as const;
const INDEX_BYTES = 6;

/** The range of disk keys that holds one group's log. */
export class LogKeys {
  /** The key range `[from, to)`. */
  readonly from: Buffer;
  readonly to: Buffer;
  readonly state: Buffer;
  /** Validates a snapshot's bytes. */
  readonly isSnapshot: (bytes: Uint8Array) => boolean;

  constructor(prefix: readonly number[], isSnapshot: (bytes: Uint8Array) => boolean) {
    this.from = Buffer.from(prefix);
    this.to = Buffer.from([...prefix.slice(0, -1), prefix.at(-1)! + 1]);
    this.state = this.key(KEY.state);
    this.isSnapshot = isSnapshot;
  }

  /** The part of a key after the prefix. */
  restOf(key: Uint8Array): Uint8Array {
    return key.subarray(this.from.length);
  }

  key(kind: number): Buffer {
    return Buffer.concat([this.from, Buffer.of(kind)]);
  }

  entryKey(index: number): Buffer {
    const at = this.from.length + 1;
    const key = Buffer.alloc(at + INDEX_BYTES);
    key.set(this.from);
    key[at - 1] = KEY.entry;
    key.writeUIntBE(index, at, INDEX_BYTES);
    return key;
  }
}

/**
 * A Raft group's persistent log:
 *
 *     member      the member's id
 *     state       term, vote, floor if any, and the index of the last entry, which shows whether entries are missing
 *     snapshot    metadata and bytes
 *     entry n     all entries after the snapshot
 *
 * Disk batches are atomic, and related changes are put into the open batch in one event-loop iteration. An incoming
 * snapshot is written only when its last chunk has arrived: after a restart the leader resends it from the start.
 */
export class GroupLog {
  readonly #disk: TableDisk;
  readonly #keys: LogKeys;
  readonly #isAwaited: boolean;
  /** Both are undefined while the disk has no log. */
  #id: MemberId | undefined;
  #snapshot: GroupSnapshot | undefined;
  #hardState: HardState;
  #last: number;
  #isDirty = false;

  /**
   * @param stored the restored log to continue, if any.
   * @param isAwaited whether clients wait for this log's flushes.
   */
  constructor(disk: TableDisk, stored: StoredGroup | undefined, keys: LogKeys, isAwaited = false) {
    this.#isAwaited = isAwaited;
    this.#disk = disk;
    this.#keys = keys;
    this.#id = stored?.id;
    this.#snapshot = stored?.snapshot;
    this.#hardState = stored?.hardState ?? { term: 0, vote: undefined };
    this.#last = stored?.entries.at(-1)?.index ?? stored?.snapshot.meta.index ?? 0;
  }

  /** Whether some changes may not be durable yet. */
  get isDirty(): boolean {
    return this.#isDirty;
  }

  /** What the disk has to write before or during the next flush, including the changes of its other users. */
  get backlogBytes(): number {
    return this.#disk.backlogBytes;
  }

  /** Deletes any earlier log and starts a new one. */
  begin(id: MemberId, hardState: HardState, snapshot: GroupSnapshot): void {
    this.delete();
    this.#id = id;
    this.#put(this.#keys.key(KEY.member), id);
    this.#hardState = hardState;
    this.#putSnapshot(snapshot);
    this.#last = snapshot.meta.index;
    this.#putState();
  }

  /** Deletes the log. A restart before that is durable finds the whole log again. */
  delete(): void {
    this.#id = this.#snapshot = undefined;
    this.#disk.deleteRange(this.#keys.from, this.#keys.to);
  }

  /** @param snapshot the received snapshot, if the effects contain its last chunk. */
  put({ hardState, entries }: Pick<Effects, 'hardState' | 'entries'>, snapshot: GroupSnapshot | undefined): void {
    this.#hardState = hardState ?? this.#hardState;
    if (snapshot !== undefined) {
      this.#putSnapshot(snapshot);
      this.#disk.deleteRange(this.#keys.entryKey(0), this.#keys.key(KEY.entry + 1));
      this.#last = snapshot.meta.index;
    }
    const [first] = entries;
    if (first !== undefined) {
      if (first.index <= this.#last) {
        this.#disk.deleteRange(this.#keys.entryKey(first.index), this.#keys.key(KEY.entry + 1));
      }
      for (const entry of entries) this.#putEntry(entry);
      this.#last = entries.at(-1)!.index;
    }
    if (hardState !== undefined || snapshot !== undefined || first !== undefined) this.#putState();
  }

  /** Replaces the entries up to the snapshot's index by the snapshot. */
  compact(snapshot: GroupSnapshot): void {
    this.#putSnapshot(snapshot);
    this.#disk.deleteRange(this.#keys.entryKey(0), this.#keys.entryKey(snapshot.meta.index + 1));
  }

  /** @param stableAt an entry that is durable and still part of the member's log; undefined to wait for that. */
  *rewrite(stableAt: (index: number) => Entry | undefined, budget: RewriteBudget): Rewrite {
    const last = this.#last;
    for (let index = 0; this.#snapshot !== undefined;) {
      index = Math.max(index, this.#snapshot.meta.index + 1);
      if (index > Math.min(last, this.#last)) {
        this.#put(this.#keys.key(KEY.member), this.#id);
        this.#putSnapshot(this.#snapshot);
        this.#putState();
        break;
      }
      const entry = stableAt(index);
      if (entry === undefined || !budget.take(entryBytes(entry))) yield;
      else {
        this.#putEntry(entry);
        index++;
      }
    }
    return [[this.#keys.from, this.#keys.to]];
  }

  /** The state machine has written to the disk, and the member must wait for that as for its log. */
  awaitDisk(): void {
    this.#isDirty = true;
  }

  /** Calls back when all changes are durable, or with the disk's failure. Nothing may be put in the meantime. */
  flush(done: DiskDone): void {
    this.#disk.flush(failure => {
      if (failure === undefined) this.#isDirty = false;
      done(failure);
    }, this.#isAwaited);
  }

  #putEntry(entry: Entry): void {
    const { head, tail } = packEntry(entry);
    this.#disk.put(this.#keys.entryKey(entry.index), head, tail);
  }

  #putState(): void {
    this.#put(this.#keys.state, { last: this.#last, ...this.#hardState });
  }

  #putSnapshot({ meta, bytes }: GroupSnapshot): void {
    this.#snapshot = { meta, bytes };
    this.#put(this.#keys.key(KEY.snapshot), { meta, bytes });
  }

  #put(key: Uint8Array, value: unknown): void {
    this.#disk.put(key, packToView(value));
    this.#isDirty = true;
  }
}

/**
 * Loads a group's log. If any part of it is lost, damaged or inconsistent, the whole log is discarded: the member's
 * votes and acknowledgements are unknown, so it must never take part again. The log is deleted before anything else is
 * written. A crash before that is durable is harmless, because the damage is still there and `Disk.lost` still reports
 * it.
 *
 * **A log whose last batch is torn (`Disk.torn`) is kept.** Almost always the power failed before that batch was
 * durable, so no other member was told of its contents. A power failure can tear the last batch of all members at once,
 * and discarding their logs would destroy the group.
 *
 * The remaining risk is a bit flip in a last batch that had been reported as durable. The member then forgets one vote
 * or some acknowledged entries. That does harm only together with a second fault: another election in the same term, or
 * a majority without those entries electing a leader before the leader that has them reaches this member again. The
 * group does not tolerate that combination.
 */
export function restoreGroup(
  disk: TableDisk,
  keys: LogKeys,
  done: (restored: RestoredGroup | DiskFailure) => void,
): void {
  readGroup(disk, keys, disk.lost, restored => {
    if ('kind' in restored || restored.discardReason === undefined) return done(restored);
    disk.deleteRange(keys.from, keys.to);
    // If the flush fails, the deletion is still first in the batch.
    disk.flush(() => done(restored));
  });
}

/** Like `restoreGroup`, but deletes nothing. @param lost a reason to distrust even a log that looks complete. */
export function readGroup(
  disk: TableDisk,
  keys: LogKeys,
  lost: string | undefined,
  done: (restored: RestoredGroup | DiskFailure) => void,
): void {
  const found = new GroupScan(keys);
  disk.scan(keys.from, keys.to, {
    entry: ({ key, value }) => found.add(key, value),
    damaged: () => found.fail('an entry is damaged'),
    end: failure => done(failure ?? found.result(lost)),
  });
}

/** Collects and validates the entries of a scan. */
class GroupScan {
  readonly #keys: LogKeys;
  #isEmpty = true;
  #fault: string | undefined;
  #id: MemberId | undefined;
  #state: (HardState & { readonly last: number }) | undefined;
  #snapshot: GroupSnapshot | undefined;
  readonly #entries: Entry[] = [];

  constructor(keys: LogKeys) {
    this.#keys = keys;
  }

  fail(fault: string): void {
    this.#isEmpty = false;
    this.#fault ??= fault;
  }

  add(key: Uint8Array, bytes: Uint8Array): void {
    this.#isEmpty = false;
    if (!this.#parse(this.#keys.restOf(key)[0], unpack(bytes))) this.fail('an entry cannot be read');
  }

  /** @returns whether the value is valid for its key. */
  #parse(kind: number | undefined, value: unknown): boolean {
    switch (kind) {
      case KEY.member:
        this.#id = isActor(value) ? value : undefined;
        return this.#id !== undefined;
      case KEY.state:
        this.#state = parseState(value);
        return this.#state !== undefined;
      case KEY.snapshot:
        this.#snapshot = parseSnapshot(value, this.#keys);
        return this.#snapshot !== undefined;
      case KEY.entry: {
        const entry = parseEntry(value);
        if (entry !== undefined) this.#entries.push(entry);
        return entry !== undefined;
      }
      default:
        return false;
    }
  }

  result(lost: string | undefined): RestoredGroup {
    if (this.#isEmpty) return { stored: undefined, discardReason: undefined };
    const stored = this.#fault === undefined && lost === undefined ? this.#complete() : undefined;
    const discardReason = stored === undefined ? (lost ?? this.#fault ?? 'a part of it is missing') : undefined;
    return { stored, discardReason };
  }

  /** Undefined if a part is missing or the parts contradict each other. */
  #complete(): StoredGroup | undefined {
    if (this.#id === undefined || this.#state === undefined || this.#snapshot === undefined) return undefined;
    const { last, ...hardState } = this.#state;
    let { index, term: before } = this.#snapshot.meta;
    for (const entry of this.#entries) {
      if (entry.index !== ++index || entry.term < before) return undefined;
      before = entry.term;
    }
    if (index !== last || before > hardState.term) return undefined;
    return { id: this.#id, hardState, snapshot: this.#snapshot, entries: this.#entries };
  }
}

function parseState(value: unknown): (HardState & { readonly last: number }) | undefined {
  const { term, last, ...others } = (fieldsOf(value) ?? {}) as Partial<Record<string, unknown>>;
  const vote = others['vote'] ?? undefined;
  if (!isBelow(term, Number.MAX_SAFE_INTEGER) || !isBelow(last, Number.MAX_SAFE_INTEGER)) return undefined;
  if (vote !== undefined && !isActor(vote)) return undefined;
  if (others['floor'] === undefined) return { term, vote, last };
  const floor = parsePosition(others['floor']);
  return floor && { term, vote, floor, last };
}

function parseSnapshot(value: unknown, { isSnapshot }: LogKeys): GroupSnapshot | undefined {
  const fields = (fieldsOf(value) ?? {}) as Partial<Record<string, unknown>>;
  const { bytes } = fields;
  const meta = parseSnapshotMeta(fields['meta']);
  if (meta === undefined || !(bytes instanceof Uint8Array)) return undefined;
  return meta.index === 0 || isSnapshot(bytes) ? { meta, bytes } : undefined;
}
