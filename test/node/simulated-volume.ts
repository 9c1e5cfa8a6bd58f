import type { KeyspacePolicy } from '../../src/engine-host/policy.ts';
import { DiskAccount } from '../../src/io/disk/space/disk-account.ts';
import type { SpaceReport } from '../../src/io/disk/space/store-space.ts';
import type { Disk } from '../../src/lib/ports/disk.ts';
import { sum } from '../../src/lib/sum.ts';
import type { DiskMoment, SimulatedDisk } from '../../src/sim/disk/simulated-disk.ts';
import { type SimulatedDrive, STORE } from '../../src/sim/disk/simulated-drive.ts';
import type { SimulatedStore } from '../../src/sim/disk/simulated-store.ts';
import { LinkedNodes } from './linked-nodes.ts';

const RESERVE_BYTES = 512 << 10;
const MARGIN_BYTES = 256 << 10;
const RECLAIM_MS = 100;

/**
 * Gives a simulated drive a capacity, and its disk the real `DiskAccount`. As in a log-structured store, every batch takes
 * space until garbage is reclaimed. A flush that does not fit even then fails.
 */
export class SimulatedVolume {
  failedFlushes = 0;
  readonly store: SimulatedStore;
  readonly #drive: SimulatedDrive;
  #capacityBytes = 2 ** 40;
  #usedBytes = 0;
  #batchBytes = 0;
  #changeCount = 0;
  #disk!: SimulatedDisk;
  #account!: DiskAccount;

  /** @param drive its store must exist, and be closed. */
  constructor(drive: SimulatedDrive) {
    this.#drive = drive;
    this.store = drive.store(STORE);
    drive.watchers.add(moment => this.#observe(moment));
  }

  /** Call this for each process. */
  mount(disk: SimulatedDisk): void {
    const volume = this;
    const accounted = {
      get pendingBytes() {
        return disk.pendingBytes;
      },
      get changeCount() {
        return volume.#changeCount;
      },
      preallocatedBytes: () => 0,
      availableBytesNow: () => this.#report.availableBytes,
      reclaim: (done: () => void) =>
        this.#drive.time.in(RECLAIM_MS, () => {
          if (this.#disk !== disk) return;
          this.#reclaim();
          done();
        }),
    };
    this.#disk = disk;
    this.#drive.isFull = false;
    this.#account = new DiskAccount(accounted, this.#report, () => this.#drive.time.nowMs);
    disk.space = this.#account;
    this.#reclaim();
  }

  /** Another program takes all space but this much, the margin and the reserve. */
  leave(bytes: number): void {
    this.#capacityBytes = this.#liveBytes + RESERVE_BYTES + MARGIN_BYTES + bytes;
    this.#reclaim();
  }

  /** As the disk thread does each second. */
  measure(): void {
    this.#account.measured(this.#report);
  }

  get #liveBytes(): number {
    return sum(Array.from(this.store.entries, ([key, { value }]) => key.length + value.length));
  }

  get #report(): SpaceReport {
    const availableBytes = this.#capacityBytes - this.#usedBytes;
    return {
      availableBytes,
      storeBytes: this.#usedBytes,
      reserveBytes: RESERVE_BYTES,
      marginBytes: MARGIN_BYTES,
      largestEntryBytes: 0,
    };
  }

  #reclaim(): void {
    this.#usedBytes = this.#liveBytes;
    this.measure();
  }

  #observe(moment: DiskMoment): void {
    if (moment === 'put') this.#changeCount++;
    else if (moment === 'flushed') {
      this.#usedBytes += this.#batchBytes;
      this.#account.wrote(this.#batchBytes);
    } else {
      this.#batchBytes = this.#disk.pendingBytes;
      if (this.#batchBytes > this.#report.availableBytes) this.#reclaim();
      this.#drive.isFull = this.#batchBytes > this.#report.availableBytes;
      if (this.#drive.isFull) this.failedFlushes++;
    }
  }
}

const VOLUMES = new WeakMap<SimulatedDrive, SimulatedVolume>();

/** Nodes whose keyspaces are on volumes with a capacity. */
export class VolumeNodes extends LinkedNodes {
  constructor(count: number, keyspaces: readonly KeyspacePolicy[]) {
    super({ keyspaces }, undefined, count);
  }

  override diskOf(name: string): Disk {
    if (!this.drives.has(name)) {
      super.diskOf(name);
      const drive = this.drives.get(name)!;
      drive.crash(STORE);
      VOLUMES.set(drive, new SimulatedVolume(drive));
    }
    const disk = super.diskOf(name) as SimulatedDisk;
    this.volume(name).mount(disk);
    return disk;
  }

  volume(name: string): SimulatedVolume {
    return VOLUMES.get(this.drives.get(name)!)!;
  }

  override advance(ms: number): void {
    for (let passedMs = 0; passedMs < ms; passedMs += 20) {
      super.advance(20);
      if (this.nowMs % 1_000 < 20) for (const name of this.nodes.keys()) this.volume(name).measure();
    }
  }

  /** @param meanwhile is called while no process has the store open. */
  restart(name: string, meanwhile?: () => void): void {
    this.crash(name);
    meanwhile?.();
    this.start(name);
    this.advanceUntil(() => !this.node(name).member.isLoading);
    this.connect(name);
    this.advance(200);
  }
}
