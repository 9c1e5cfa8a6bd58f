import type { Peer } from '../../cluster/peers/peer.ts';
import type { Recovered } from '../../engine-host/engine-storage.ts';
import { RecordReader, RecordTable } from '../../engine-host/record-table.ts';
import { RecordCodec } from '../../engine-host/wire/record-codec.ts';
import { MalformedMessageError } from '../../lib/byte-reader.ts';
import type { Disk, DiskEntry, DiskFailure } from '../../lib/ports/disk.ts';
import { DiskTable } from '../../lib/ports/disk-tables.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import { stampOf } from '../../storage/records/versions.ts';
import type { Hints } from '../hinted-handoff/hints.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import { readConflict } from './conflict-table.ts';
import { readFlush } from './flush-table.ts';
import { readHint } from './hint-table.ts';

/** Loads the persisted data into the engine, before the node takes part in the cluster. */
export class Recovery {
  readonly #disk: Disk;
  readonly #context: ReplicationContext;
  readonly #hints: Hints;
  readonly #peerOf: (name: NodeName) => Peer | undefined;
  readonly #codec: RecordCodec;
  readonly #reader: RecordReader;
  readonly #onDamage: () => void;
  #records = 0;
  #damaged = 0;

  /** @param onDamage is called before a damaged entry is deleted. */
  constructor(
    disk: Disk,
    context: ReplicationContext,
    hints: Hints,
    peerOf: (name: NodeName) => Peer | undefined,
    onDamage: () => void,
  ) {
    this.#disk = disk;
    this.#onDamage = onDamage;
    this.#context = context;
    this.#hints = hints;
    this.#peerOf = peerOf;
    this.#codec = new RecordCodec(context.actors);
    this.#reader = new RecordReader(context.actors);
  }

  /** @param done gets the reason if the disk could not be read. */
  run(done: (failure: DiskFailure | undefined, recovered: Recovered) => void): void {
    const steps = [
      { table: DiskTable.flush, restore: (found: DiskEntry) => this.#restoreFlush(found) },
      { table: DiskTable.record, restore: (found: DiskEntry) => this.#restoreRecord(found) },
      // Hints come before fallback records, which create their hints again; the old ones are deleted here.
      { table: DiskTable.hint, restore: (found: DiskEntry) => this.#restoreHint(found) },
      { table: DiskTable.fallbackRecord, restore: (found: DiskEntry) => this.#restoreFallbackRecord(found) },
      { table: DiskTable.conflict, restore: (found: DiskEntry) => this.#restoreConflict(found) },
    ];
    const next = (i: number): void => {
      const step = steps[i];
      if (step === undefined) {
        this.#deleteObsolete();
        return done(undefined, { records: this.#records, damaged: this.#damaged });
      }
      this.#scan(step.table, step.restore, failure => {
        if (failure === undefined) next(i + 1);
        else done(failure, { records: this.#records, damaged: this.#damaged });
      });
    };
    next(0);
  }

  /**
   * Deletes the records of keyspaces that are no longer persistent, so that they cannot reappear if persistence is
   * turned on again.
   */
  #deleteObsolete(): void {
    for (const { db, durability } of this.#context.keyspaces.values()) {
      if (durability.isOnDisk) continue;
      for (const table of [DiskTable.record, DiskTable.fallbackRecord] as const)
        new RecordTable(this.#disk, table, db, this.#context.actors).cleared();
    }
  }

  #scan(table: number, restore: (found: DiskEntry) => void, end: (failure: DiskFailure | undefined) => void): void {
    const drop = (key: Uint8Array): void => {
      this.#damaged++;
      this.#onDamage();
      this.#disk.delete(key);
    };
    this.#disk.scan(Uint8Array.of(table), Uint8Array.of(table + 1), {
      entry: found => {
        try {
          restore(found);
        } catch (error) {
          if (!(error instanceof MalformedMessageError)) throw error;
          drop(found.key);
        }
      },
      damaged: drop,
      end,
    });
  }

  #restoreFlush({ key, value }: DiskEntry): void {
    const { db, flush } = readFlush(this.#codec, key, value);
    this.#context.stamps.observe(flush.stamp);
    this.#context.keyspaces.get(db)?.flush(flush);
  }

  #restoreRecord(found: DiskEntry): void {
    const { db, slot, key } = this.#reader.key(found.bytes, found.keyAt, found.valueAt);
    const keyspace = this.#context.keyspaces.get(db);
    if (keyspace === undefined) return void this.#context.unconfiguredKeyspaces.add(db);
    if (!keyspace.durability.isOnDisk) return;
    const record = this.#reader.recordToStore(found.bytes, found.valueAt, found.end);
    this.#context.stamps.observe(stampOf(record));
    keyspace.store.merge(slot, keyspace.store.hashOf(key), key, record);
    keyspace.vectors.repaired(slot);
    this.#records++;
  }

  #restoreFallbackRecord(found: DiskEntry): void {
    const { db, slot, key } = this.#reader.key(found.bytes, found.keyAt, found.valueAt);
    const keyspace = this.#context.keyspaces.get(db);
    if (keyspace === undefined) return void this.#context.unconfiguredKeyspaces.add(db);
    if (!keyspace.durability.isOnDisk) return;
    const record = this.#reader.recordToStore(found.bytes, found.valueAt, found.end);
    this.#context.stamps.observe(stampOf(record));
    const hash = keyspace.store.hashOf(key);
    if (!keyspace.placement.isWrittenHere(slot)) {
      keyspace.fallbackStore.merge(slot, hash, key, record);
      // The disk does not say which owners lack the record, so it is held for all of them. Merging is idempotent.
      const owners = keyspace.placement.writersOf(slot);
      return this.#hints.keep(keyspace, slot, hash, record.dot.stamp, owners);
    }
    // This node became an owner of the slot, but stopped before it had moved the fallback record to its own records.
    keyspace.store.merge(slot, hash, key, record);
    keyspace.vectors.repaired(slot);
    const merged = keyspace.store.records.read(keyspace.store.find(slot, hash, key));
    new RecordTable(this.#disk, DiskTable.record, db, this.#context.actors).recordStored(slot, key, merged);
    this.#disk.delete(found.key);
  }

  #restoreHint({ key, value }: DiskEntry): void {
    const { peer: name, hint, ageSeconds } = readHint(key, value, this.#context.clock.wallMs());
    const peer = this.#peerOf(name);
    if (peer === undefined || peer.isSelf || !this.#hints.restore(peer, hint, ageSeconds)) this.#disk.delete(key);
  }

  #restoreConflict({ key, value }: DiskEntry): void {
    const { db, sequence, conflict } = readConflict(this.#codec, key, value);
    const keyspace = this.#context.keyspaces.get(db);
    if (keyspace?.durability.isOnDisk === true) keyspace.conflicts.restore(sequence, conflict);
    else this.#disk.delete(key);
  }
}
