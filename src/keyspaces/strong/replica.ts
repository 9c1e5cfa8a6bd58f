import type { KeyChange } from '../../data/changes.ts';
import { Databases, type Placement } from '../../data/databases.ts';
import type { LogTime } from '../../data/execution-context.ts';
import { FIRST_VERSION, type LogVersion } from '../../data/log-version.ts';
import { digestWith } from '../../data/running-digest.ts';
import { NO_BYTES } from '../../lib/own-bytes.ts';
import { Libraries } from '../../scripting/functions/libraries.ts';
import { ScriptCache } from '../../scripting/scripts/script-cache.ts';
import type { RecordJournal } from '../../store/observers.ts';
import type { RecordStore } from '../../store/record-store.ts';
import { storedIndexOf } from './placements.ts';

/** The scalar state of a replica, as snapshots and the disk store it. */
export interface ReplicaHeader {
  /** The number of changes so far. */
  readonly version: number;
  readonly time: LogTime;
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
  /** A running hash of all changes, which reveals replicas that have diverged. */
  #digest = 0;
  #journalOf: ((position: number) => RecordJournal) | undefined;

  constructor(newStore: () => RecordStore) {
    const databases = new Databases(newStore);
    this.databases = databases;
    databases.observe(dataset => {
      const position = databases.all.indexOf(dataset);
      if (this.#journalOf !== undefined && position >= 0) dataset.store.setJournal(this.#journalOf(position));
      dataset.listen({
        changed: change => {
          this.#digest = digestWith(this.#digest, change.hash ^ storedIndexOf(dataset.dbIndex), digestInput(change));
        },
        swapped: () => {
          this.#digest = digestWith(this.#digest, storedIndexOf(dataset.dbIndex), NO_BYTES);
        },
        cleared: () => databases.isEmpty && this.resetDigest(),
      });
    });
  }

  /** Reports every later change of a record. @param journalOf takes the position of a dataset in `Databases.all`. */
  setJournals(journalOf: (position: number) => RecordJournal): void {
    this.#journalOf = journalOf;
    for (const [position, { store }] of this.databases.all.entries()) store.setJournal(journalOf(position));
  }

  /** Whether only log entries delete expired keys. In log version 1 each replica does so on its own schedule. */
  get expiresByLog(): boolean {
    return this.databases.shared.context.logVersion > FIRST_VERSION;
  }

  get header(): ReplicaHeader {
    const { shared, all } = this.databases;
    const { time, logVersion } = shared.context;
    return { version: shared.version, time, logVersion, digest: this.#digest, placements: all };
  }

  restore({ version, time, logVersion, digest, placements }: ReplicaHeader): void {
    this.databases.restore(placements);
    this.databases.shared.version = version;
    this.databases.shared.enter({ time, logVersion, limitBytes: 0 });
    this.#digest = digest;
  }

  resetDigest(): void {
    this.#digest = 0;
  }

  /** For a node without a disk, which never persists scripts and libraries. */
  discardUnsaved(): void {
    this.scripts.unsaved.clear();
    this.libraries.unsaved.clear();
  }
}

/** Page numbers differ between replicas, so a tree contributes its size and content digest instead of its record. */
function digestInput({ value = NO_BYTES, collection }: KeyChange): Uint8Array {
  if (collection?.tree === undefined) return value;
  const summary = Buffer.allocUnsafe(8);
  summary.writeUInt32LE(collection.tree.size);
  summary.writeUInt32LE(collection.digest, 4);
  return summary;
}
