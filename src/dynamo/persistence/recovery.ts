import type { Peer } from '../../cluster/peers/peer.ts';
import type { Recovered } from '../../engine-host/engine-storage.ts';
import { RecordReader, RecordTable, scanDecoding } from '../../engine-host/record-table.ts';
import { RecordCodec } from '../../engine-host/wire/record-codec.ts';
import type { Disk, DiskEntry, DiskFailure } from '../../lib/ports/disk.ts';
import { DiskTable } from '../../lib/ports/disk-tables.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import { rangeOf } from '../../lib/rewrite.ts';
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
    const tables: readonly (readonly [table: number, restore: (found: DiskEntry) => void])[] = [
      [DiskTable.flush, found => this.#restoreFlush(found)],
      [DiskTable.record, found => this.#restoreRecord(found, false)],
      // Hints come before fallback records, which create their hints again; the old ones are deleted here.
      [DiskTable.hint, found => this.#restoreHint(found)],
      [DiskTable.fallbackRecord, found => this.#restoreRecord(found, true)],
      [DiskTable.conflict, found => this.#restoreConflict(found)],
    ];
    const damaged = (key: Uint8Array): void => {
      this.#damaged++;
      this.#onDamage();
      this.#disk.delete(key);
    };
    const scanFrom = (index: number, failure?: DiskFailure): void => {
      if (failure === undefined && index < tables.length) {
        const [table, entry] = tables[index]!;
        return scanDecoding(this.#disk, rangeOf(table), {
          entry,
          damaged,
          end: failure => scanFrom(index + 1, failure),
        });
      }
      if (failure === undefined) this.#deleteObsolete();
      done(failure, { records: this.#records, damaged: this.#damaged });
    };
    scanFrom(0);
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

  #restoreFlush({ key, value }: DiskEntry): void {
    const { db, flush } = readFlush(this.#codec, key, value);
    this.#context.stamps.observe(flush.stamp);
    this.#context.keyspaces.get(db)?.flush(flush);
  }

  #restoreRecord(found: DiskEntry, isFallback: boolean): void {
    const { db, slot, key } = this.#reader.key(found.bytes, found.keyAt, found.valueAt);
    const keyspace = this.#context.keyspaces.get(db);
    if (keyspace === undefined) return void this.#context.unconfiguredKeyspaces.add(db);
    if (!keyspace.durability.isOnDisk) return;
    const record = this.#reader.recordToStore(found.bytes, found.valueAt, found.end);
    this.#context.stamps.observe(stampOf(record));
    const hash = keyspace.store.hashOf(key);
    if (isFallback && !keyspace.placement.isWrittenHere(slot)) {
      keyspace.fallbackStore.merge(slot, hash, key, record);
      // The disk does not say which owners lack the record, so it is held for all of them. Merging is idempotent.
      const owners = keyspace.placement.writersOf(slot);
      return this.#hints.keep(keyspace, slot, hash, record.dot.stamp, owners);
    }
    keyspace.store.merge(slot, hash, key, record);
    keyspace.vectors.repaired(slot);
    if (!isFallback) return void this.#records++;
    // This node became an owner of the slot, but stopped before it had moved the fallback record to its own records.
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
