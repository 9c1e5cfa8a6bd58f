import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { onTestFinished } from 'vitest';
import { Archive } from '../../../src/io/archive/archive.ts';
import type { ArchiveOptions } from '../../../src/io/archive/archive-directory.ts';
import type { Membership } from '../../../src/io/archive/archive-file.ts';
import { ArchiveWriter, type StepReport } from '../../../src/io/archive/archive-writer.ts';
import { Replay } from '../../../src/io/archive/replay.ts';
import { Spool } from '../../../src/io/archive/spool.ts';
import { FileDisk } from '../../../src/io/disk/file-disk.ts';
import { LsmTree } from '../../../src/io/disk/lsm/lsm-tree.ts';
import type { Interruption } from '../../../src/io/disk/wal/timestamp.ts';
import { NO_BYTES } from '../../../src/lib/own-bytes.ts';
import { DiskTable } from '../../../src/lib/ports/disk-tables.ts';
import { NEWEST_VERSION } from '../../../src/protocol/redis/log-version.ts';
import { FIRST_GENERATION } from '../../../src/strong/machine/generation.ts';
import { ONLY_FIRST_DATABASE } from '../../../src/strong/machine/placements.ts';
import { encodeState } from '../../../src/strong/member/persistence/replica-disk.ts';
import { temporaryDir } from '../../cli/server-process.ts';

/** The checksum of each value, by key. */
type State = ReadonlyMap<number, number>;

const keyOf = (key: number): Uint8Array => Uint8Array.of(DiskTable.strongPage, key);

/** A real store whose archive is written in this thread and in virtual time, with a model of each timestamp's state. */
export class ArchivedStore {
  readonly #root = temporaryDir();
  readonly options: ArchiveOptions;
  readonly spool: Spool;
  readonly values = new Map<number, Buffer>();
  readonly states = new Map<number, State>();
  readonly reports: StepReport[] = [];
  nowMs = 1e12;
  intervalMs = 1_000;
  spareBytes = Number.POSITIVE_INFINITY;
  membership: Membership = { clusterId: 'c', members: ['n1'], hasSingleCopies: false };
  #disk: FileDisk | undefined;
  #writer!: ArchiveWriter;
  #firstSegment = 0;

  constructor(options: Partial<ArchiveOptions> = {}, name = 'n1') {
    const [path, store] = [join(this.#root, name), join(this.#root, 'store')];
    this.options = { path, store, retentionMs: 1e9, maxBytes: undefined, ...options };
    this.spool = new Spool(this.options.store);
    onTestFinished(() => this.close());
  }

  get disk(): FileDisk {
    return this.#disk!;
  }

  get archive(): Archive {
    return new Archive([this.options.path]);
  }

  async restart(): Promise<this> {
    await this.close();
    const disk = (await FileDisk.open(this.options.store)) as FileDisk;
    disk.onSegment = () => this.spool.add(disk.walEnd.segment);
    disk.onSegment();
    this.#disk = disk;
    this.#firstSegment = disk.walEnd.segment.number;
    this.#writer = new ArchiveWriter(this.options);
    return this;
  }

  async close(): Promise<void> {
    const disk = this.#disk;
    this.#disk = undefined;
    if (disk !== undefined) await new Promise(resolve => disk.close(resolve));
  }

  put(key: number, value: Buffer): void {
    this.#disk!.put(keyOf(key), value);
    this.values.set(key, value);
  }

  deleteRange(from: number, to: number): void {
    if (to === from + 1) this.#disk!.delete(keyOf(from));
    else this.#disk!.deleteRange(keyOf(from), keyOf(to));
    for (let key = from; key < to; key++) this.values.delete(key);
  }

  /** Stores the state of a strong replica. @param ms the time of its log. */
  apply(applied: number, ms: number): void {
    const header = {
      version: 0,
      time: { ms, offsetMs: 0 },
      logVersion: NEWEST_VERSION,
      digest: 0,
      placements: ONLY_FIRST_DATABASE,
    };
    this.#disk!.put(
      Uint8Array.of(DiskTable.strongState, 3),
      Buffer.from(encodeState(0, applied, FIRST_GENERATION, header)),
    );
  }

  dropReplica(): void {
    this.#disk!.deleteRange(Uint8Array.of(DiskTable.strongState, 3), Uint8Array.of(DiskTable.strongState, 4));
  }

  stamp(interruption?: Interruption): void {
    this.nowMs += 10;
    this.#disk!.addTimestamp(this.nowMs, interruption);
    this.states.set(this.nowMs, new Map(Array.from(this.values, ([key, value]) => [key, crc32(value)])));
  }

  flush(): Promise<unknown> {
    return new Promise(resolve => this.#disk!.flush(resolve));
  }

  /** Takes steps as `Archiver` does, until it would pause. */
  async archiveAll(hasSnapshot = false): Promise<StepReport> {
    const disk = this.#disk!;
    if (hasSnapshot) await new Promise(resolve => disk.linkSnapshot(this.spool.snapshotPath, resolve));
    this.stamp();
    await this.flush();
    const durable = { segment: disk.walEnd.segment.number, offset: disk.walEnd.end };
    const node = {
      ...this.membership,
      caches: [],
      nowMs: this.nowMs,
      firstSegment: this.#firstSegment,
      intervalMs: this.intervalMs,
    };
    const report = this.#writer.step({ ...node, durable, hasSnapshot, spareBytes: this.spareBytes });
    this.reports.push(report);
    return report.needs === 'changes' || report.needs === 'backoff'
      ? report
      : this.archiveAll(report.needs === 'snapshot');
  }

  /** Undefined if the archive lacks the moment. */
  async restore(ms: number): Promise<State | undefined> {
    const [chain] = this.archive.coverageAt(ms).chains;
    const path = join(this.#root, 'restored');
    rmSync(path, { recursive: true, force: true });
    if (chain === undefined || !(await new Replay(chain, ms).writeBackup(path))) return undefined;
    return new Map(
      LsmTree.open(path)
        .snapshot()
        .entries(NO_BYTES)
        .map(({ key, value }) => [key[1]!, crc32(value)]),
    );
  }
}

/** The stores of a cluster, each with a first chain. */
export async function startStores(
  count: number,
  options: Partial<ArchiveOptions> = {},
): Promise<readonly ArchivedStore[]> {
  const members = Array.from({ length: count }, (_, i) => `n${i + 1}`);
  const stores = members.map(name => new ArchivedStore(options, name));
  for (const store of stores) {
    store.membership = { ...store.membership, members };
    await (await store.restart()).archiveAll();
  }
  return stores;
}

export function archiveOf(stores: readonly ArchivedStore[]): Archive {
  return new Archive(stores.map(({ options }) => options.path));
}
