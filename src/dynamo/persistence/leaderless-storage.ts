import type { Peer } from '../../cluster/peers/peer.ts';
import type { Completeness, EngineStorage, Recovered, StoragePorts } from '../../engine-host/engine-storage.ts';
import { RecordTable, type RecordTableNumber } from '../../engine-host/record-table.ts';
import { RecordCodec } from '../../engine-host/wire/record-codec.ts';
import type { DiskFailure } from '../../lib/ports/disk.ts';
import { DiskTable } from '../../lib/ports/disk-tables.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import { type Rewrite, type RewriteBudget, rangeOf } from '../../lib/rewrite.ts';
import type { OwnershipHandoff } from '../anti-entropy/ownership-handoff.ts';
import type { Hints } from '../hinted-handoff/hints.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';
import { ConflictTable } from './conflict-table.ts';
import { writeFlush } from './flush-table.ts';
import { HintTable } from './hint-table.ts';
import { Recovery } from './recovery.ts';

interface EngineParts {
  readonly context: ReplicationContext;
  readonly hints: Hints;
  readonly handoff: OwnershipHandoff;
}

/**
 * Persists records, hints and conflicts. Every change goes into the disk's open batch within the call that makes it.
 *
 * With `durability: sync` a keyspace is complete on disk, unless this node is rebuilding it. With `batched` it is
 * complete only after a clean shutdown; otherwise the last writes are missing. A keyspace that is incomplete at startup
 * is rebuilt from the other replicas, which is cheap if little differs. A corrupt entry may have been acknowledged, so
 * it makes all keyspaces incomplete. So does a torn last batch (`Disk.torn`), but that was probably never acknowledged,
 * and `Keyspace.rebuild` then waits for fewer nodes.
 */
export class LeaderlessStorage implements EngineStorage {
  readonly #engine: EngineParts;
  readonly #ports: StoragePorts;
  readonly #peerOf: (name: NodeName) => Peer | undefined;
  /** The completeness of each keyspace, as persisted. */
  readonly #completeness = new Map<number, Completeness>();

  constructor(engine: EngineParts, ports: StoragePorts, peerOf: (name: NodeName) => Peer | undefined) {
    this.#engine = engine;
    this.#ports = ports;
    this.#peerOf = peerOf;
  }

  restore(
    completeness: ReadonlyMap<number, Completeness>,
    isDamaged: boolean,
    done: (failure: DiskFailure | undefined, recovered: Recovered) => void,
  ): void {
    this.#journalHintsAndConflicts();
    for (const [db, stored] of completeness) this.#completeness.set(db, stored);
    // This must precede the deletion of any entry that is corrupt or whose keyspace is no longer persistent.
    if (isDamaged) this.#clearCompleteness(this.#completeness.keys());
    this.#clearCompleteness(
      [...this.#keyspaces()].filter(({ durability }) => !durability.isOnDisk).map(({ db }) => db),
    );
    const onDamage = (): void => this.#clearCompleteness(this.#completeness.keys());
    new Recovery(this.#ports.disk, this.#engine.context, this.#engine.hints, this.#peerOf, onDamage).run(done);
  }

  resume(isOwner: boolean): void {
    this.#journalRecords();
    for (const keyspace of this.#keyspaces()) {
      const stored = this.#completeness.get(keyspace.db);
      const found = stored === 'complete' && this.#ports.disk.torn !== undefined ? 'torn' : stored;
      if (found !== 'complete' && isOwner) keyspace.beginRebuild(found);
    }
    this.#engine.handoff.ringChanged();
  }

  begin(): void {
    this.#journalHintsAndConflicts();
    this.#journalRecords();
  }

  *rewrite(budget: RewriteBudget): Rewrite {
    const { context, hints } = this.#engine;
    // A keyspace that is not configured stays on disk, and may have lost records.
    this.#clearCompleteness([...this.#completeness.keys()].filter(db => !context.keyspaces.has(db)));
    for (const keyspace of this.#keyspaces()) if (keyspace.durability.isOnDisk) yield* keyspace.rewrite(budget);
    yield* hints.rewrite(budget);
    const tables = [DiskTable.record, DiskTable.fallbackRecord, DiskTable.flush];
    const ranges = [...this.#keyspaces()].flatMap(({ db }) => tables.map(table => rangeOf(table, db)));
    return [...ranges, rangeOf(DiskTable.hint), rangeOf(DiskTable.conflict)];
  }

  persistCompleteness(isClosing: boolean): void {
    for (const keyspace of this.#keyspaces()) {
      const { db } = keyspace;
      const completeness = completenessOf(keyspace, isClosing);
      if (completeness === this.#completeness.get(db)) continue;
      this.#ports.setCompleteness(db, completeness);
      if (completeness === undefined) this.#completeness.delete(db);
      else this.#completeness.set(db, completeness);
    }
  }

  /** Starts persisting changes of hints and conflicts. This precedes recovery, which drops some of them. */
  #journalHintsAndConflicts(): void {
    const { hints, context } = this.#engine;
    const { disk, clock } = this.#ports;
    hints.setJournal(new HintTable(disk, clock));
    for (const { db, durability, conflicts } of this.#keyspaces())
      if (durability.isOnDisk) conflicts.setStore(new ConflictTable(disk, db, context.actors));
  }

  #journalRecords(): void {
    const { actors } = this.#engine.context;
    for (const keyspace of this.#keyspaces()) {
      if (!keyspace.durability.isOnDisk) continue;
      const tableOf = (table: RecordTableNumber) => new RecordTable(this.#ports.disk, table, keyspace.db, actors);
      const codec = new RecordCodec(actors);
      keyspace.setJournals(tableOf(DiskTable.record), tableOf(DiskTable.fallbackRecord), flush =>
        writeFlush(this.#ports.disk, codec, keyspace.db, flush),
      );
    }
  }

  /** Records that more than the last writes of these keyspaces may be missing. */
  #clearCompleteness(dbs: Iterable<number>): void {
    for (const db of dbs) if (this.#completeness.delete(db)) this.#ports.setCompleteness(db, undefined);
  }

  #keyspaces(): Iterable<Keyspace> {
    return this.#engine.context.keyspaces.values();
  }
}

/** How complete the keyspace would be on disk if the process exited now. */
function completenessOf({ durability, completeness }: Keyspace, isClosing: boolean): Completeness | undefined {
  if (!durability.isOnDisk) return undefined;
  return completeness !== undefined && durability.mode === 'batched' && !isClosing ? 'missing-tail' : completeness;
}
