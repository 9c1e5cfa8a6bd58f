import { MalformedMessageError, readerOf } from '../../lib/byte-reader.ts';
import { ByteWriter } from '../../lib/byte-writer.ts';
import type { DiskFailure } from '../../ports/disk.ts';
import { DiskTable } from '../../store/disk-tables.ts';
import { dotsOf } from '../../store/record.ts';
import { RecordCodec } from '../../wire/record-codec.ts';
import type { Completeness, EngineHost, EngineStorage, Recovered, StoragePorts } from '../engine.ts';
import { RecordReader, RecordTable } from '../record-table.ts';
import { type Change, MirrorMessages } from './messages.ts';
import type { MirrorKeyspace, SummaryJournal } from './mirror-keyspace.ts';
import type { SummaryVector } from './summary-vector.ts';

/** What the disk says about a keyspace besides its records. */
interface StoredSummary {
  readonly summary: SummaryVector;
  /** The process that wrote it. Its writes after that are in the records only. */
  readonly actor: string;
  readonly isComplete: boolean;
}

/** The mirror keyspaces on the node's disk: their records, and the summary vector that belongs to them. */
export class MirrorStorage implements EngineStorage {
  readonly #keyspaces: readonly MirrorKeyspace[];
  readonly #ports: StoragePorts;
  readonly #host: EngineHost;

  constructor(keyspaces: readonly MirrorKeyspace[], ports: StoragePorts, host: EngineHost) {
    this.#keyspaces = keyspaces;
    this.#ports = ports;
    this.#host = host;
  }

  begin(): void {
    for (const keyspace of this.#keyspaces) this.#follow(keyspace);
  }

  restore(
    _completeness: ReadonlyMap<number, Completeness>,
    _isDamaged: boolean,
    done: (failure: DiskFailure | undefined, recovered: Recovered) => void,
  ): void {
    const sum = { records: 0, damaged: 0 };
    const next = (index: number): void => {
      const keyspace = this.#keyspaces[index];
      if (keyspace === undefined) return done(undefined, sum);
      this.#restoreOne(keyspace, sum, failure => {
        if (failure !== undefined) return done(failure, sum);
        this.#follow(keyspace);
        next(index + 1);
      });
    };
    next(0);
  }

  resume(): void {}
  noteCompleteness(): void {}

  /** Every change goes to disk from now on. What is there of a keyspace that is in memory only now is deleted. */
  #follow(keyspace: MirrorKeyspace): void {
    const { db } = keyspace.policy;
    const records = new RecordTable(this.#ports.disk, DiskTable.mirrorRecord, db, this.#host.actors);
    if (!keyspace.durability.isOnDisk) {
      records.cleared();
      return this.#ports.disk.delete(summaryKey(db));
    }
    keyspace.store.setJournal(records);
    keyspace.setJournal(new SummaryTable(this.#ports, db, this.#host));
  }

  #restoreOne(
    keyspace: MirrorKeyspace,
    sum: { records: number; damaged: number },
    done: (failure: DiskFailure | undefined) => void,
  ): void {
    if (!keyspace.durability.isOnDisk) return done(undefined);
    this.#readSummary(keyspace.policy.db, (failure, stored) => {
      // Nothing, or a part of what another node was sending.
      if (failure !== undefined || stored?.isComplete !== true) return done(failure);
      this.#readRecords(keyspace, stored, sum, done);
    });
  }

  #readSummary(db: number, done: (failure: DiskFailure | undefined, stored: StoredSummary | undefined) => void): void {
    const codec = new RecordCodec(this.#host.actors);
    const key = summaryKey(db);
    let stored: StoredSummary | undefined;
    this.#ports.disk.scan(key, summaryKey(db + 1), {
      entry: ({ value }) => {
        stored = readStoredSummary(codec, value);
      },
      // Without it nobody knows what is missing, so the node gets all keys again.
      damaged: () => this.#ports.disk.delete(key),
      end: failure => done(failure, stored),
    });
  }

  #readRecords(
    keyspace: MirrorKeyspace,
    { summary, actor }: StoredSummary,
    sum: { records: number; damaged: number },
    done: (failure: DiskFailure | undefined) => void,
  ): void {
    const { disk } = this.#ports;
    const { actors } = this.#host;
    const { db } = keyspace.policy;
    const reader = new RecordReader(actors);
    const former = actors.intern(actor);
    const drop = (key: Uint8Array): void => {
      sum.damaged++;
      disk.delete(key);
    };
    disk.scan(Uint8Array.of(DiskTable.mirrorRecord, db), Uint8Array.of(DiskTable.mirrorRecord, db + 1), {
      entry: ({ bytes, keyAt, valueAt, end, key: diskKey }) => {
        try {
          const { key } = reader.place(bytes, keyAt, valueAt);
          const change: Change = { key, record: reader.recordToStore(bytes, valueAt, end) };
          for (const { actor, stamp } of dotsOf(change.record)) if (actor === former) summary.raise(actor, stamp);
          keyspace.load([change]);
          sum.records++;
        } catch (error) {
          if (!(error instanceof MalformedMessageError)) throw error;
          drop(diskKey);
        }
      },
      damaged: drop,
      end: failure => {
        if (failure === undefined) keyspace.endLoading(summary);
        done(failure);
      },
    });
  }
}

/**
 * The summary vector of one keyspace on disk.
 *
 *     key    table u8 · db u8
 *     value  1 if all keys are there, or 0 · the process (u16 length, UTF-8) · summary vector as on the bus
 *
 * It is written after the records that it covers, and the disk loses only the end of what was written. So it never
 * claims more than there is. This process' own writes do not change it on disk: the records show them.
 */
class SummaryTable implements SummaryJournal {
  readonly #ports: StoragePorts;
  readonly #key: Uint8Array;
  readonly #messages: MirrorMessages;
  readonly #actor: string;
  readonly #out = new ByteWriter();

  constructor(ports: StoragePorts, db: number, { actors, actor }: EngineHost) {
    this.#ports = ports;
    this.#key = summaryKey(db);
    this.#messages = new MirrorMessages(new RecordCodec(actors));
    this.#actor = actor;
  }

  summaryChanged(summary: SummaryVector, isComplete: boolean): void {
    const out = this.#out;
    out.reset();
    out.u8(isComplete ? 1 : 0);
    out.text(this.#actor);
    this.#messages.writeSummary(out, summary);
    this.#ports.disk.put(this.#key, out.view());
  }
}

/** Decodes a value of `SummaryTable`. @throws MalformedMessageError */
export function readStoredSummary(codec: RecordCodec, value: Buffer): StoredSummary {
  const input = readerOf(value);
  return { isComplete: input.u8() === 1, actor: input.text(), summary: new MirrorMessages(codec).readSummary(input) };
}

function summaryKey(db: number): Uint8Array {
  return Uint8Array.of(DiskTable.mirrorSummary, db);
}
