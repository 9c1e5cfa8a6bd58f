import type { Histogram } from '../../lib/histogram.ts';
import type { Clock } from '../../lib/ports/clock.ts';
import type {
  Disk,
  DiskDone,
  DiskFailure,
  DiskReader,
  KeyRange,
  ReadProgress,
  StagedChanges,
} from '../../lib/ports/disk.ts';
import type { ScratchSpace } from '../../lib/ports/scratch-space.ts';
import type { SpaceAccount } from '../../lib/ports/space-account.ts';

/**
 * Measures the latency of each `flush`, including the wait for the previous one. It wraps the port, because the Raft
 * logs flush without `NodeDisk`.
 */
export class TimedDisk implements Disk {
  readonly #disk: Disk;
  readonly #clock: Clock;
  readonly #flushes: Histogram;

  /** @param flushes records successful flushes. */
  constructor(disk: Disk, clock: Clock, flushes: Histogram) {
    this.#disk = disk;
    this.#clock = clock;
    this.#flushes = flushes;
  }

  flush(done: DiskDone, isAwaited?: boolean): void {
    const sinceMs = this.#clock.monotonicMs();
    this.#disk.flush(failure => {
      if (failure === undefined) this.#flushes.add(this.#clock.monotonicMs() - sinceMs);
      done(failure);
    }, isAwaited);
  }

  // The rest delegates.

  get failure(): DiskFailure | undefined {
    return this.#disk.failure;
  }

  get pendingBytes(): number {
    return this.#disk.pendingBytes;
  }

  get backlogBytes(): number {
    return this.#disk.backlogBytes;
  }

  get pendingChanges(): number {
    return this.#disk.pendingChanges;
  }

  get openBatch(): number {
    return this.#disk.openBatch;
  }

  get space(): SpaceAccount {
    return this.#disk.space;
  }

  get scratch(): ScratchSpace {
    return this.#disk.scratch;
  }

  get loadProgress(): ReadProgress | undefined {
    return this.#disk.loadProgress;
  }

  get lost(): string | undefined {
    return this.#disk.lost;
  }

  get damage(): string | undefined {
    return this.#disk.damage;
  }

  get torn(): string | undefined {
    return this.#disk.torn;
  }

  get isCopy(): boolean {
    return this.#disk.isCopy;
  }

  put(key: Uint8Array, value: Uint8Array, tail?: Uint8Array): void {
    this.#disk.put(key, value, tail);
  }

  delete(key: Uint8Array): void {
    this.#disk.delete(key);
  }

  deleteRange(from: Uint8Array, to: Uint8Array): void {
    this.#disk.deleteRange(from, to);
  }

  stage(): StagedChanges {
    return this.#disk.stage();
  }

  retry(done: DiskDone): void {
    this.#disk.retry(done);
  }

  scan(from: Uint8Array, to: Uint8Array, reader: DiskReader): void {
    this.#disk.scan(from, to, reader);
  }

  backup(to: string, done: DiskDone, ranges?: readonly KeyRange[]): void {
    this.#disk.backup(to, done, ranges);
  }

  endRewrite(ranges: readonly KeyRange[], done: DiskDone): void {
    this.#disk.endRewrite(ranges, done);
  }

  close(done: DiskDone): void {
    this.#disk.close(done);
  }
}
