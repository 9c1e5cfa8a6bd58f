import { higherVersion, type LogVersion, SINCE } from '../../protocol/redis/log-version.ts';
import { Libraries } from '../../scripting/functions/libraries.ts';
import { ScriptCache } from '../../scripting/scripts/script-cache.ts';
import type { RecordJournal } from '../../storage/observers.ts';
import type { RecordStore } from '../../storage/record-store.ts';
import { Databases, type Placement } from '../../types/dataset/databases.ts';
import type { DatasetTime } from '../../types/dataset/execution-context.ts';

/** The scalar state of a replica, as snapshots and the disk store it. */
export interface ReplicaHeader {
  /** The number of changes so far. */
  readonly version: number;
  readonly time: DatasetTime;
  readonly logVersion: LogVersion;
  readonly digest: number;
  /** One for each dataset, in the order of `Databases.all`. */
  readonly placements: readonly Placement[];
}

/** The replicated state of a strong keyspace: what the log determines, a snapshot carries and the disk persists. */
export class Replica {
  readonly databases: Databases;
  readonly scripts = new ScriptCache();
  readonly libraries = new Libraries();
  #journalOf: ((position: number) => RecordJournal) | undefined;

  constructor(newStore: () => RecordStore) {
    const databases = new Databases(newStore);
    this.databases = databases;
    databases.observe(dataset => {
      const position = databases.all.indexOf(dataset);
      if (this.#journalOf !== undefined && position >= 0) dataset.store.setJournal(this.#journalOf(position));
      dataset.listen({ cleared: () => databases.isEmpty && this.resetDigest() });
    });
  }

  /** Reports every later change of a record. @param journalOf takes the position of a dataset in `Databases.all`. */
  setJournals(journalOf: (position: number) => RecordJournal): void {
    this.#journalOf = journalOf;
    for (const [position, { store }] of this.databases.all.entries()) store.setJournal(journalOf(position));
  }

  /** Whether only log entries delete expired keys. In log version 1 each replica does so on its own schedule. */
  get expiresByLog(): boolean {
    return this.databases.shared.context.logVersion >= SINCE.expiryByLog;
  }

  get header(): ReplicaHeader {
    const { shared, all } = this.databases;
    const { time, logVersion } = shared.context;
    return { version: shared.version, time, logVersion, digest: shared.digest >>> 0, placements: all };
  }

  restore({ version, time, logVersion, digest, placements }: ReplicaHeader): void {
    this.databases.restore(placements);
    this.databases.shared.version = version;
    this.databases.shared.enter({ time, logVersion, limitBytes: 0 });
    this.databases.shared.digest = digest | 0;
  }

  /** Raises the log version without an entry. Call this only while the group has no other replica. */
  raiseVersion(version: LogVersion): void {
    const { shared } = this.databases;
    shared.enter({ ...shared.context, logVersion: higherVersion(shared.context.logVersion, version) });
  }

  resetDigest(): void {
    this.databases.shared.digest = 0;
  }

  /** For a node without a disk, which never persists scripts and libraries. */
  discardUnsaved(): void {
    // Clearing allocates, even if the set is empty.
    if (this.scripts.unsaved.size > 0) this.scripts.unsaved.clear();
    if (this.libraries.unsaved.size > 0) this.libraries.unsaved.clear();
  }
}
