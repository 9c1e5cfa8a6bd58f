import { BufferedChanges } from '../engine-host/buffered-changes.ts';
import type { EngineHost } from '../engine-host/engine-host.ts';
import type { Completeness, EngineStorage, Recovered, StoragePorts } from '../engine-host/engine-storage.ts';
import { RecordReader, RecordTable, scanDecoding } from '../engine-host/record-table.ts';
import { RecordCodec } from '../engine-host/wire/record-codec.ts';
import { readerOf } from '../lib/byte-reader.ts';
import { ByteWriter } from '../lib/byte-writer.ts';
import type { Disk, DiskFailure, KeyRange } from '../lib/ports/disk.ts';
import { DiskTable } from '../lib/ports/disk-tables.ts';
import { onlyWhile, type Rewrite, type RewriteBudget, rangeOf } from '../lib/rewrite.ts';
import { dotsOf } from '../storage/records/record.ts';
import { type FlushRepairJournal, newRepairList, type RepairList } from './flush-repairs.ts';
import { type Change, MirrorMessages } from './messages.ts';
import type { MirrorKeyspace } from './mirror-keyspace.ts';
import type { PartlyFlushedKey } from './partly-flushed-keys.ts';
import { COVERAGES, type StoredState } from './replica-state.ts';
import { SummaryVector } from './summary-vector.ts';

/** A store of schema 8 may also have kind 1, the expiry of a partly flushed counter. It is skipped. */
const KIND = 0;
const PREFIX_BYTES = 3;

/**
 * The pending flush repairs of one keyspace on disk.
 *
 *     key    table u8 · db u8 · kind u8 · key
 *     value  `PartlyFlushedKey.newest` f64
 */
class FlushRepairTable implements FlushRepairJournal {
  readonly #disk: Disk;
  readonly #range: KeyRange;

  constructor(disk: Disk, db: number) {
    this.#disk = disk;
    this.#range = rangeOf(DiskTable.mirrorFlushRepair, db);
  }

  added(repair: PartlyFlushedKey): void {
    const value = Buffer.alloc(8);
    value.writeDoubleBE(repair.newest);
    this.#disk.put(Buffer.concat([this.#range[0], Uint8Array.of(KIND), repair.key]), value);
  }

  cleared(): void {
    this.#disk.deleteRange(...this.#range);
  }

  /** Skips corrupt entries, which no other node has. */
  read(done: (failure: DiskFailure | undefined, repairs: RepairList) => void): void {
    const repairs = newRepairList();
    this.#disk.scan(...this.#range, {
      entry: ({ key: diskKey, value }) => {
        const key = Buffer.from(diskKey.subarray(PREFIX_BYTES));
        if (diskKey[PREFIX_BYTES - 1] === KIND) repairs.push({ key, newest: value.readDoubleBE() });
      },
      damaged: () => {},
      end: failure => done(failure, repairs),
    });
  }
}

/** A keyspace's persisted metadata. */
interface StoredSummary extends StoredState {
  /** The actor that wrote it, whose later writes are only in the records. If undefined, that holds for all actors. */
  readonly actor: string | undefined;
}

/** The result of reading one keyspace from disk. */
interface LoadResult {
  records: number;
  /** The disk keys of corrupt records. */
  readonly damaged: Uint8Array[];
  repairs: RepairList;
}

interface StoredDatabase {
  readonly keyspace: MirrorKeyspace;
  readonly isMerging: boolean;
}

/** Persists mirror keyspaces: their records, summary vectors and pending flush repairs. */
export class MirrorStorage implements EngineStorage {
  readonly #databases: readonly StoredDatabase[];
  readonly #ports: StoragePorts;
  readonly #host: EngineHost;

  constructor(databases: readonly StoredDatabase[], ports: StoragePorts, host: EngineHost) {
    this.#databases = databases;
    this.#ports = ports;
    this.#host = host;
  }

  begin(): void {
    for (const { keyspace } of this.#databases) this.#follow(keyspace, newRepairList());
  }

  restore(
    _completeness: ReadonlyMap<number, Completeness>,
    _isDamaged: boolean,
    done: (failure: DiskFailure | undefined, recovered: Recovered) => void,
  ): void {
    const sum = { records: 0, damaged: 0 };
    const next = (index: number): void => {
      const keyspace = this.#databases[index]?.keyspace;
      if (keyspace === undefined) return done(undefined, sum);
      const found: LoadResult = { records: 0, damaged: [], repairs: newRepairList() };
      this.#restoreOne(keyspace, found, failure => {
        if (failure !== undefined) return done(failure, sum);
        this.#follow(keyspace, found.repairs);
        // Delete corrupt entries only now that the persisted summary marks the keyspace as damaged.
        for (const key of found.damaged) this.#ports.disk.delete(key);
        sum.records += found.records;
        sum.damaged += found.damaged.length;
        next(index + 1);
      });
    };
    next(0);
  }

  *rewrite(budget: RewriteBudget): Rewrite {
    for (const database of this.#databases)
      if (database.keyspace.durability.isOnDisk)
        yield* onlyWhile(() => !database.isMerging, database.keyspace.rewrite(budget));
    const tables = [DiskTable.mirrorRecord, DiskTable.mirrorSummary, DiskTable.mirrorFlushRepair];
    return this.#databases.flatMap(({ keyspace }) => tables.map(table => rangeOf(table, keyspace.policy.db)));
  }

  /**
   * Persists every change from now on. For a keyspace that is now configured as in-memory, deletes its data on disk.
   */
  #follow(keyspace: MirrorKeyspace, storedRepairs: RepairList): void {
    const { db } = keyspace.policy;
    const records = new RecordTable(this.#ports.disk, DiskTable.mirrorRecord, db, this.#host.actors);
    const repairs = new FlushRepairTable(this.#ports.disk, db);
    if (!keyspace.durability.isOnDisk) {
      records.cleared();
      repairs.cleared();
      return this.#ports.disk.delete(summaryKey(db));
    }
    const buffer = new BufferedChanges(this.#ports.disk);
    const bufferedRecords = new RecordTable(buffer, DiskTable.mirrorRecord, db, this.#host.actors);
    keyspace.store.setJournal(records);
    keyspace.setJournal({
      begin: () => keyspace.store.setJournal(bufferedRecords),
      commit: () => {
        buffer.release();
        keyspace.store.setJournal(records);
      },
      stateChanged: summaryWriter(this.#ports.disk, db, this.#host),
    });
    // Last, so that the node writes nothing while it is still starting.
    keyspace.flushRepairs.setJournal(repairs, storedRepairs);
  }

  #restoreOne(keyspace: MirrorKeyspace, found: LoadResult, done: (failure: DiskFailure | undefined) => void): void {
    if (!keyspace.durability.isOnDisk) return done(undefined);
    this.#readSummary(keyspace.policy.db, (failure, stored) => {
      if (failure !== undefined || stored === undefined) return done(failure);
      new FlushRepairTable(this.#ports.disk, keyspace.policy.db).read((failure, repairs) => {
        if (failure !== undefined) return done(failure);
        found.repairs = repairs;
        this.#readRecords(keyspace, stored, found, done);
      });
    });
  }

  #readSummary(db: number, done: (failure: DiskFailure | undefined, stored: StoredSummary | undefined) => void): void {
    const codec = new RecordCodec(this.#host.actors);
    const unreadable: StoredSummary = {
      summary: new SummaryVector(),
      actor: undefined,
      coverage: 'damaged',
      progress: undefined,
    };
    // A salvaged store may have the records without their summary.
    let stored = this.#ports.disk.lost === undefined ? undefined : unreadable;
    this.#ports.disk.scan(summaryKey(db), summaryKey(db + 1), {
      entry: ({ value }) => {
        stored = readStoredSummary(codec, value);
      },
      damaged: () => {
        stored = unreadable;
      },
      end: failure => done(failure, stored),
    });
  }

  #readRecords(
    keyspace: MirrorKeyspace,
    { summary, actor, coverage, progress }: StoredSummary,
    found: LoadResult,
    done: (failure: DiskFailure | undefined) => void,
  ): void {
    const { disk } = this.#ports;
    const { actors } = this.#host;
    const { db } = keyspace.policy;
    const reader = new RecordReader(actors);
    const former = actor === undefined ? undefined : actors.intern(actor);
    scanDecoding(disk, rangeOf(DiskTable.mirrorRecord, db), {
      entry: ({ bytes, keyAt, valueAt, end }) => {
        const { key } = reader.key(bytes, keyAt, valueAt);
        const change: Change = { key, record: reader.recordToStore(bytes, valueAt, end) };
        // A partial replica has made no writes. It has only fetched some, perhaps older ones of its own.
        for (const { actor, stamp } of coverage === 'partial' ? [] : dotsOf(change.record))
          if (former === undefined || actor === former) summary.raise(actor, stamp);
        keyspace.load(change);
        found.records++;
      },
      damaged: key => void found.damaged.push(Uint8Array.from(key)),
      end: failure => {
        if (failure !== undefined) return done(failure);
        if (found.damaged.length === 0) keyspace.restore({ coverage, summary, progress });
        else if (coverage === 'partial')
          keyspace.restore({ coverage, summary: new SummaryVector(), progress: undefined });
        else keyspace.restore({ coverage: 'damaged', summary, progress: undefined });
        done(undefined);
      },
    });
  }
}

/**
 * Stores the summary vector of one keyspace on disk.
 *
 *     key    table u8 · db u8
 *     value  coverage u8 · actor (u16 length, UTF-8) · summary vector · during a catch-up, its progress
 *
 * The coverage is an index into `COVERAGES`, and the last two are encoded as on the bus.
 *
 * The vector is written after the records that it covers, and a crash loses only the last writes, so it never claims
 * too much. This process's own writes do not update it: recovery derives them from the records. Records
 * of other actors beyond the vector show that a catch-up is unfinished.
 */
function summaryWriter(disk: Disk, db: number, { actors, actor }: EngineHost): (state: StoredState) => void {
  const key = summaryKey(db);
  const messages = new MirrorMessages(new RecordCodec(actors));
  const out = new ByteWriter();
  return ({ coverage, summary, progress }) => {
    out.reset();
    out.u8(COVERAGES.indexOf(coverage));
    out.text(actor);
    messages.writeSummary(out, summary);
    if (progress !== undefined) messages.writeProgress(out, progress);
    disk.put(key, out.view());
  };
}

/** Decodes what `summaryWriter` has stored. @throws MalformedMessageError */
export function readStoredSummary(codec: RecordCodec, value: Buffer): StoredSummary {
  const input = readerOf(value);
  const coverage = COVERAGES[input.u8()] ?? 'partial';
  const actor = input.text();
  const messages = new MirrorMessages(codec);
  const summary = messages.readSummary(input);
  return { coverage, actor, summary, progress: input.remaining > 0 ? messages.readProgress(input) : undefined };
}

export function summaryKey(db: number): Uint8Array {
  return Uint8Array.of(DiskTable.mirrorSummary, db);
}
