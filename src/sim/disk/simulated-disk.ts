import { assert } from '../../lib/assert.ts';
import { Histogram } from '../../lib/histogram.ts';
import { isReused } from '../../lib/own-bytes.ts';
import {
  type Disk,
  type DiskDone,
  type DiskEntry,
  type DiskFailure,
  type DiskReader,
  type KeyRange,
  RESERVED_FIRST_BYTE,
  type StagedChanges,
} from '../../lib/ports/disk.ts';
import { type SpaceAccount, UNLIMITED_SPACE } from '../../lib/ports/space-account.ts';
import { keyName } from '../../protocol/redis/key-limits.ts';
import type { VirtualTime } from '../world/virtual-clock.ts';
import { type ScratchDrive, SimulatedScratch } from './simulated-scratch.ts';
import type { Change, SimulatedStore, StoredEntry } from './simulated-store.ts';

/** `Disk.stage` as a list of calls. */
export function stageFor(disk: Omit<StagedChanges, 'commit'>): StagedChanges {
  const calls: (() => void)[] = [];
  return {
    put: (key, value, tail) => calls.push(disk.put.bind(disk, Buffer.from(key), Buffer.from(value), tail)),
    delete: key => calls.push(disk.delete.bind(disk, Buffer.from(key))),
    deleteRange: (from, to) => calls.push(disk.deleteRange.bind(disk, Buffer.from(from), Buffer.from(to))),
    commit() {
      for (const call of calls.splice(0)) call();
    },
  };
}

/**
 * `put`: a change was added to the open batch. `flush`: the flush of a batch has begun. `flushed`: the batch is
 * durable, but no callback has run yet.
 */
export type DiskMoment = 'put' | 'flush' | 'flushed';

/** The part of `SimulatedDrive` that an open store uses. */
export interface Drive extends ScratchDrive {
  readonly time: VirtualTime;
  refusal(doing: string): DiskFailure | undefined;
  flushMs(): number;
  backUp(store: SimulatedStore, to: string): boolean;
  notify(moment: DiskMoment): void;
  released(name: string): void;
}

/** The number of entries that a reader receives at one virtual moment. */
const CHUNK_ENTRIES = 64;
const CHUNK_MS = 0.1;
/** Overwrites an entry after the reader has returned, because a real disk reuses that memory. */
const POISON = 0xdd;

/** A store on a simulated drive, as opened by one process. It dies with the process. The drive injects the faults. */
export class SimulatedDisk implements Disk {
  readonly #drive: Drive;
  readonly #name: string;
  readonly #store: SimulatedStore;
  readonly #enter: (action: () => void) => void;
  readonly lost: string | undefined;
  readonly torn: string | undefined;
  readonly isCopy: boolean;
  damage: string | undefined;
  changeCount = 0;
  readonly flushTimes = new Histogram();
  space: SpaceAccount = UNLIMITED_SPACE;
  readonly scratch: SimulatedScratch;
  /** The entries that were durable when `damage` was last set. */
  #suspect = new Set<StoredEntry>();
  #open: Change[] = [];
  #openBatch = 0;
  #inFlight: Change[] | undefined;
  #waiting: DiskDone[] = [];
  #isScheduled = false;
  #isDead = false;
  #failure: DiskFailure | undefined;
  /** The last failure, while the failed batch is written again. */
  #retried: DiskFailure | undefined;
  #openBytes = 0;
  #inFlightBytes = 0;

  /** @param enter runs a callback in the process, when it is not paused. */
  constructor(drive: Drive, name: string, store: SimulatedStore, enter: (action: () => void) => void) {
    this.#drive = drive;
    this.#name = name;
    this.#store = store;
    this.#enter = enter;
    store.lost ??= store.unrepaired;
    store.unrepaired = undefined;
    this.lost = store.lost;
    this.torn = store.torn;
    this.isCopy = store.isCopy;
    this.scratch = new SimulatedScratch(drive, action => this.#runLater(drive.flushMs(), () => enter(action)));
  }

  get failure(): DiskFailure | undefined {
    return this.#failure ?? this.#retried;
  }

  get pendingBytes(): number {
    return this.#openBytes + this.#inFlightBytes;
  }

  get backlogBytes(): number {
    return this.pendingBytes;
  }

  get pendingChanges(): number {
    return this.#open.length + (this.#inFlight?.length ?? 0);
  }

  get openBatch(): number {
    return this.#openBatch;
  }

  put(key: Uint8Array, value: Uint8Array, tail?: Uint8Array): void {
    assert(
      tail === undefined || !isReused(tail),
      'Cannot put a tail: a real disk may keep it, and its memory is reused',
    );
    const whole = Uint8Array.from(tail === undefined ? value : Buffer.concat([value, tail]));
    this.#add({ change: 'put', key: named(key), value: whole }, key.length + whole.length);
  }

  delete(key: Uint8Array): void {
    this.#add({ change: 'delete', key: named(key) }, key.length);
  }

  deleteRange(from: Uint8Array, to: Uint8Array): void {
    this.#add({ change: 'deleteRange', key: named(from), to: keyName(to) }, from.length + to.length);
  }

  stage(): StagedChanges {
    return stageFor(this);
  }

  #add(change: Change, bytes: number): void {
    assert(!this.#isDead, 'Cannot change a disk: its process is gone');
    this.#open.push(change);
    this.changeCount++;
    this.#openBytes += bytes;
    this.#drive.notify('put');
  }

  flush(done: DiskDone): void {
    const sinceMs = this.#drive.time.nowMs;
    this.#flush(failure => {
      if (failure === undefined) this.flushTimes.add(this.#drive.time.nowMs - sinceMs);
      this.#enter(() => done(failure));
    });
  }

  #flush(done: DiskDone): void {
    this.#waiting.push(done);
    this.#scheduleFlush();
  }

  retry(done: DiskDone): void {
    if (this.#failure !== undefined) {
      // The failed changes come first, in one batch with those made since.
      this.#retried = this.#failure;
      this.#failure = undefined;
      this.#open = [...(this.#inFlight ?? []), ...this.#open];
      this.#openBytes += this.#inFlightBytes;
      this.#inFlight = undefined;
      this.#inFlightBytes = 0;
    }
    this.flush(done);
  }

  scan(from: Uint8Array, to: Uint8Array, reader: DiskReader): void {
    const keys = this.#store.keys(keyName(from), keyName(to));
    const entries = new Map(keys.map(key => [key, this.#store.entries.get(key)]));
    const deliver = (start: number): void => {
      const end = Math.min(keys.length, start + CHUNK_ENTRIES);
      for (const key of keys.slice(start, end)) {
        const { value, isDamaged } = entries.get(key)!;
        if (isDamaged) reader.damaged(bytesOf(key));
        else {
          const found = entryOf(bytesOf(key), value);
          reader.entry(found);
          // A real disk reuses this memory.
          found.bytes.fill(POISON);
        }
      }
      if (end === keys.length) reader.end(undefined);
      else this.#runLater(CHUNK_MS, () => this.#enter(() => deliver(end)));
    };
    this.#runLater(CHUNK_MS, () => this.#enter(() => deliver(0)));
  }

  backup(to: string, done: DiskDone, ranges?: readonly KeyRange[]): void {
    const { damage } = this;
    const copy = this.#store.copy(
      key => ranges?.some(([from, end]) => key >= keyName(from) && key < keyName(end)) ?? true,
    );
    const complete = (failure: DiskFailure | undefined): void => this.#enter(() => done(failure));
    this.#runLater(this.#drive.flushMs(), () => {
      const refusal = corrupt(damage) ?? this.#drive.refusal(`back up to ${to}`);
      if (refusal !== undefined) complete(refusal);
      else if (this.#drive.backUp(copy, to)) complete(undefined);
      else complete({ kind: 'io', message: `Cannot back up to ${to}: it exists` });
    });
  }

  /**
   * Finds damage while the store is open.
   *
   * @param harm changes the durable entries: a lost table or WAL segment removes some, and brings older ones back.
   */
  findDamage(message: string, harm: (entries: Map<string, StoredEntry>) => void): void {
    harm(this.#store.entries);
    this.#suspect = new Set(this.#store.entries.values());
    this.damage = this.#store.unrepaired = message;
  }

  endRewrite(ranges: readonly KeyRange[], done: DiskDone): void {
    const [suspect, store] = [this.#suspect, this.#store];
    this.#runLater(this.#drive.flushMs(), () => {
      const failure = suspect === this.#suspect ? this.#drive.refusal(`write to ${this.#name}`) : corrupt(this.damage);
      if (failure === undefined) {
        for (const key of ranges.flatMap(([from, to]) => store.keys(keyName(from), keyName(to))))
          if (suspect.has(store.entries.get(key)!)) store.entries.delete(key);
        this.damage = store.unrepaired = undefined;
      }
      this.#enter(() => done(failure));
    });
  }

  close(done: DiskDone): void {
    this.#flush(failure => {
      this.#isDead = true;
      this.#drive.released(this.#name);
      this.#enter(() => done(failure));
    });
  }

  /** Call this when the process exits. @returns the batch that was being flushed. */
  die(): readonly Change[] | undefined {
    this.#isDead = true;
    return this.#failure === undefined ? this.#inFlight : undefined;
  }

  #scheduleFlush(): void {
    if (this.#isScheduled || (this.#inFlight !== undefined && this.#failure === undefined)) return;
    this.#isScheduled = true;
    this.#runLater(0, () => {
      this.#isScheduled = false;
      this.#send();
    });
  }

  #send(): void {
    const served = this.#takeWaiting();
    if (this.#failure !== undefined) return call(served, this.#failure);
    if (this.#open.length === 0) this.#retried = undefined;
    if (this.#open.length === 0) return call(served, undefined);
    this.#inFlight = this.#open;
    this.#inFlightBytes = this.#openBytes;
    this.#open = [];
    this.#openBytes = 0;
    this.#runLater(this.#drive.flushMs(), () => this.#written(served));
    this.#drive.notify('flush');
  }

  #written(served: readonly DiskDone[]): void {
    const failure = this.#drive.refusal(`write to ${this.#name}`);
    this.#retried = undefined;
    if (failure !== undefined) {
      this.#failure = failure;
      return call([...served, ...this.#takeWaiting()], failure);
    }
    this.#store.apply(this.#inFlight!);
    this.#inFlight = undefined;
    this.#inFlightBytes = 0;
    this.#drive.notify('flushed');
    if (this.#isDead) return;
    if (this.#waiting.length > 0) this.#scheduleFlush();
    call(served, undefined);
  }

  #takeWaiting(): DiskDone[] {
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#openBatch++;
    return waiting;
  }

  #runLater(delayMs: number, action: () => void): void {
    this.#drive.time.in(delayMs, () => {
      if (!this.#isDead) action();
    });
  }
}

function corrupt(message: string | undefined): DiskFailure | undefined {
  return message === undefined ? undefined : { kind: 'corrupt', message };
}

function call(all: readonly DiskDone[], failure: DiskFailure | undefined): void {
  for (const done of all) done(failure);
}

/** Converts the key to a string, and asserts that it is not reserved by the disk. */
function named(key: Uint8Array): string {
  assert(key.length > 0 && key[0] !== RESERVED_FIRST_BYTE, 'Cannot use a key: it is empty or reserved');
  return keyName(key);
}

function bytesOf(key: string): Buffer {
  return Buffer.from(key, 'latin1');
}

/** A copy of the stored entry. */
function entryOf(key: Buffer, value: Uint8Array): DiskEntry {
  const bytes = Buffer.concat([key, value]);
  return {
    bytes,
    keyAt: 0,
    valueAt: key.length,
    end: bytes.length,
    get key() {
      return bytes.subarray(this.keyAt, this.valueAt);
    },
    value: bytes.subarray(key.length),
  };
}
