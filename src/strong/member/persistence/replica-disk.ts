import type { Actors } from '../../../cluster/clocks/actors.ts';
import { BufferedChanges } from '../../../engine-host/buffered-changes.ts';
import type { StoragePorts } from '../../../engine-host/engine-storage.ts';
import { RecordReader, RecordTable } from '../../../engine-host/record-table.ts';
import { takesDeletion } from '../../../engine-host/space-waits.ts';
import { type ByteReader, MalformedMessageError, readerOf } from '../../../lib/byte-reader.ts';
import { ByteWriter } from '../../../lib/byte-writer.ts';
import type { DiskFailure, KeyRange, TableDisk } from '../../../lib/ports/disk.ts';
import { DiskTable } from '../../../lib/ports/disk-tables.ts';
import type { ScratchSpace } from '../../../lib/ports/scratch-space.ts';
import type { Rewrite, RewriteBudget } from '../../../lib/rewrite.ts';
import { runInSlices, type Steps } from '../../../lib/steps.ts';
import { sum } from '../../../lib/sum.ts';
import { FIRST_VERSION, knownVersion, SINCE } from '../../../protocol/redis/log-version.ts';
import { SLOT_COUNT } from '../../../protocol/redis/slots.ts';
import {
  GroupLog,
  LogKeys,
  type RestoredGroup,
  readGroup,
  restoreGroup,
  type StoredGroup,
} from '../../../raft/host/group-log.ts';
import { readLibrary, writeLibrary } from '../../../scripting/functions/libraries.ts';
import { type CachedScript, readScript, writeScript } from '../../../scripting/scripts/script-cache.ts';
import type { PageNumber } from '../../../types/collections/pages/page-memory.ts';
import type { Databases } from '../../../types/dataset/databases.ts';
import type { Dataset } from '../../../types/dataset/dataset.ts';
import type { Generation } from '../../machine/generation.ts';
import {
  ONLY_FIRST_DATABASE,
  readPlacements,
  readPosition,
  writePlacements,
  writePosition,
} from '../../machine/placements.ts';
import type { Replica, ReplicaHeader } from '../../machine/replica.ts';
import { type DatasetPrefix, datasetPrefix, datasetRanges, type Side } from './dataset-ids.ts';
import { SaveGate } from './save-gate.ts';
import { StoredPages } from './stored-pages.ts';

/** Pseudo slots, above all real ones. */
const LIBRARIES = 0xfffe;
const SCRIPTS = 0xffff;

/** The prefix of the disk keys of one side's function libraries. */
export function librariesKey(db: number, side: Side): Buffer {
  return Buffer.of(DiskTable.strongState, db, side, LIBRARIES >>> 8, LIBRARIES & 0xff);
}

export function logKeysOf(db: number): LogKeys {
  return new LogKeys([DiskTable.strongLog, db], () => true);
}

/** The persisted state of a member: its last applied entry, and the side that holds its keys. */
export interface StoredState extends ReplicaHeader {
  readonly side: Side;
  readonly applied: number;
  readonly generation: Generation;
}

/** Valid until the next call. */
export function encodeState(side: Side, applied: number, generation: Generation, header: ReplicaHeader): Buffer {
  const { version, time, logVersion, digest, placements } = header;
  out.reset();
  out.u8(side);
  out.f64(applied);
  out.f64(version);
  out.f64(time.ms);
  out.f64(generation.number);
  out.text(generation.by);
  if (logVersion >= SINCE.expiryByLog) {
    out.f64(time.offsetMs);
    out.u32(digest);
    out.u8(logVersion);
  }
  if (logVersion >= SINCE.absoluteDeadlines) out.f64(time.highestUnixMs ?? 0);
  if (logVersion >= SINCE.databases) writePlacements(out, placements);
  return out.view();
}

/** @throws MalformedMessageError */
export function decodeState(value: Buffer): StoredState {
  const input = readerOf(value);
  return {
    side: input.u8() === 1 ? 1 : 0,
    applied: input.f64(),
    version: input.f64(),
    ...timesIn(input),
    placements: input.remaining === 0 ? ONLY_FIRST_DATABASE : readPlacements(input),
  };
}

/** Log version 1 ends before the offset, and 0.3.0 does not write the log version. */
function timesIn(input: ByteReader): Pick<StoredState, 'time' | 'generation' | 'logVersion' | 'digest'> {
  const ms = input.f64();
  const generation = { number: input.f64(), by: input.text() };
  if (input.remaining === 0) return { time: { ms, offsetMs: 0 }, generation, logVersion: FIRST_VERSION, digest: 0 };
  const [offsetMs, digest] = [input.f64(), input.u32()];
  const logVersion = input.remaining === 0 ? 2 : knownVersion(input.u8());
  const highestUnixMs = logVersion >= SINCE.absoluteDeadlines ? input.f64() : undefined;
  return { time: { ms, offsetMs, highestUnixMs }, generation, logVersion, digest };
}

/** A member as loaded from disk. */
export interface RestoredReplica {
  readonly log: StoredGroup;
  readonly applied: number;
  readonly generation: Generation;
  /** Keys that were deleted because their checksums failed. */
  readonly damaged: number;
}

/** Scripts or libraries. */
interface Named<T> {
  /** The names that were added or removed since they were last persisted. */
  readonly unsaved: Set<string>;
  get(name: string): T | undefined;
}

/** The buffered records of one dataset. A flush forgets those that are not saved yet, which may not fit on the disk. */
class BufferedRecords extends RecordTable {
  readonly #changes: BufferedChanges;

  constructor(changes: BufferedChanges, [table, id]: DatasetPrefix, actors: Actors) {
    super(changes, table, id, actors);
    this.#changes = changes;
  }

  override cleared(): void {
    this.#changes.discard();
    super.cleared();
  }
}

const out = new ByteWriter();
const suffix = new ByteWriter(8);
const SLOT_KEY_BYTES = 5;
/** More than entries write without growing the data, such as deletions. */
const AMPLE_BYTES = 2 ** 30;
/** These records are encoded in one time slice. */
const MAX_REPLACING_BYTES = 4 << 20;

/**
 * Persists a member's log and replica.
 *
 *     log      as `GroupLog`, without a snapshot's bytes: the keys are the snapshot
 *     state    side u8 · applied index f64 · version f64 · time f64 · generation f64 · its actor as text; from
 *              log version 2 on, the time offset f64 · digest u32 · log version u8; from 7 on, the highest Unix
 *              time f64; from 3 on, the datasets, as `writePlacements`
 *     removal  for each slot of a dataset that had keys: the version of its last removal f64
 *     scripts  by SHA-1, as `writeScript`
 *     library  by name, as `writeLibrary`
 *     keys     as `RecordTable`, under `datasetPrefix`
 *     pages    as `StoredPages`
 *
 * An entry's changes and its index go into the same disk batch (`BufferedChanges`). Pages may be written earlier, but
 * are valid only together with that index. So after a crash the disk holds the state after some entry, and the log
 * holds all later entries. On a full disk that entry may be an older one (`SaveGate`).
 */
export class ReplicaDisk {
  /** Whether the flush that `saveEarly` waits for has failed. */
  refusesPages = false;
  readonly gate: SaveGate;
  readonly #disk: TableDisk;
  /** By the position of the dataset. */
  readonly #changes: BufferedChanges[] = [];
  readonly #db: number;
  readonly #actors: Actors;
  readonly #setAside: StoragePorts['setAside'];
  readonly #logKeys: LogKeys;
  readonly #stateKey: Buffer;
  /** By side, then by the position of the dataset. */
  readonly #pages: [StoredPages[], StoredPages[]] = [[], []];
  #log: GroupLog;
  #side: Side = 0;

  constructor(disk: TableDisk, db: number, actors: Actors, setAside: StoragePorts['setAside']) {
    this.#setAside = setAside;
    this.#disk = disk;
    this.gate = new SaveGate(disk);
    this.#db = db;
    this.#actors = actors;
    this.#stateKey = Buffer.of(DiskTable.strongState, db);
    this.#logKeys = logKeysOf(db);
    this.#log = new GroupLog(disk, undefined, this.#logKeys, true);
  }

  get scratch(): ScratchSpace {
    return this.#disk.scratch;
  }

  get log(): GroupLog {
    return this.#log;
  }

  /** The side that receives the next snapshot. */
  get otherSide(): Side {
    return this.#side === 0 ? 1 : 0;
  }

  /**
   * Persists every later change of the replica. Keys that it already has must be on this side. On the current side,
   * changes are buffered until `putState`.
   */
  persist(replica: Replica, side = this.#side): void {
    if (replica.databases.isEmpty) this.#clearKeys(side);
    this.#setJournals(replica, side);
  }

  #setJournals(replica: Replica, side: Side): void {
    const isBuffered = side === this.#side;
    replica.setJournals(position => {
      const prefix = datasetPrefix('records', side, this.#db, position);
      if (!isBuffered) return new RecordTable(this.#disk, ...prefix, this.#actors);
      this.#changes[position] ??= new BufferedChanges(this.#disk);
      return new BufferedRecords(this.#changes[position], prefix, this.#actors);
    });
  }

  /** Call this when entries have been applied. Unless that closes the `gate`, `saveEarly` and `putState` must follow. */
  beginSave({ all, shared }: Databases): void {
    // Changes cannot be much larger than all the data. Measuring them would slow every write.
    if (!this.gate.isClosed && this.#disk.space.spareBytes > 2 * shared.bytes + AMPLE_BYTES) return;
    if (this.gate.isClosed) for (const [position, dataset] of all.entries()) this.#replaceIfFewer(dataset, position);
    let bytes = 0;
    for (const changes of this.#changes) bytes += changes.bytes;
    for (const { collections } of all) bytes += collections.pages.measureChanged();
    this.gate.admit(bytes);
  }

  /** Deletions only add to the buffered changes. So once few records are left, all of these take their place. */
  #replaceIfFewer({ store, bytes, collections }: Dataset, position: number): void {
    const changes = this.#changes[position]!;
    if (bytes - collections.treeBytes >= Math.min(changes.bytes / 2, MAX_REPLACING_BYTES)) return;
    new BufferedRecords(changes, datasetPrefix('records', this.#side, this.#db, position), this.#actors).cleared();
    Array.from(store.rewrite({ take: () => true, resume: () => {} }));
  }

  /**
   * Writes some dirty pages, if there are too many for one `putState`. The datasets must not change between the calls.
   *
   * @param mustNotWait whether to ignore the disk's backpressure.
   * @returns when to call again: in the next event-loop iteration, or at the next tick. Undefined when finished.
   */
  saveEarly(applied: number, { all }: Databases, mustNotWait: boolean): 'soon' | 'tick' | undefined {
    // After a clear, the old pages stay on disk until `putState`, under the same page numbers.
    const position = all.findIndex(
      ({ collections }, i) => !collections.wasCleared && this.#pagesOf(i).hasMany(collections.pages),
    );
    if (position < 0) return undefined;
    const pages = this.#pagesOf(position);
    this.gate.earmark(sum(all.map(({ collections }) => collections.pages.changedCount * collections.pages.leafBytes)));
    if (pages.isBehind && !mustNotWait) {
      this.#disk.flush(failure => {
        this.refusesPages = failure !== undefined;
      });
      return 'tick';
    }
    this.refusesPages = false;
    pages.putEarly(all[position]!.collections.pages, applied);
    return 'soon';
  }

  /** Forgets the changes since the last `putState`. The replica must be discarded with them. */
  discardChanges(): void {
    for (const changes of this.#changes) changes.discard();
    this.gate.reset();
  }

  /** Call this between entries. */
  compact({ all }: Databases): void {
    if (this.gate.state !== 'saved' || !takesDeletion(this.#disk.space)) return;
    for (const [position, { collections }] of all.entries()) this.#pagesOf(position).compact(collections.pages);
  }

  /** Call this right after the entries up to `applied` have been applied. */
  putState(applied: number, replica: Replica, generation: Generation, side = this.#side): void {
    const datasets = replica.databases.all;
    for (const changes of this.#changes) changes.release();
    this.gate.saved(applied, replica.databases.shared.bytes);
    this.#disk.put(this.#stateKey, encodeState(side, applied, generation, replica.header));
    for (const [position, dataset] of datasets.entries()) this.#putDataset(applied, dataset, position, side);
    this.#putNamed(replica.scripts, sha => this.#scriptKey(side, sha), writeScript);
    this.#putNamed(replica.libraries, name => this.#libraryKey(side, name), writeLibrary);
    if (side === this.#side) return;
    this.#clearKeys(this.#side);
    this.#disk.deleteRange(this.#sideKey(this.#side), this.#sideKey(this.#side + 1));
    this.#side = side;
    this.#setJournals(replica, side);
  }

  /** Writes what the dataset's journal does not cover. */
  #putDataset(applied: number, dataset: Dataset, position: number, side: Side): void {
    const { collections, slotsWithRemovals, removedAt } = dataset;
    for (const slot of slotsWithRemovals.take()) {
      out.reset();
      out.f64(removedAt.get(slot));
      this.#disk.put(this.#removalKey(side, slot, position), out.view());
    }
    const pages = this.#pagesOf(position, side);
    if (collections.wasCleared) pages.clear();
    collections.wasCleared = false;
    pages.put(collections.pages, applied);
    // The disk now references large values.
    dataset.share();
  }

  #pagesOf(position: number, side = this.#side): StoredPages {
    this.#pages[side][position] ??= new StoredPages(this.#disk, datasetPrefix('pages', side, this.#db, position));
    return this.#pages[side][position];
  }

  /** Writes a page of an incoming snapshot. */
  putIncoming(position: number, page: PageNumber, content: Uint8Array): void {
    this.#pagesOf(position, this.otherSide).putIncoming(page, content);
  }

  /** Writes the scripts or libraries that were added, and deletes those that were removed. */
  #putNamed<T>(named: Named<T>, keyOf: (name: string) => Buffer, write: (to: ByteWriter, value: T) => void): void {
    if (named.unsaved.size === 0) return;
    for (const name of named.unsaved) {
      const value = named.get(name);
      if (value === undefined) this.#disk.delete(keyOf(name));
      else {
        out.reset();
        write(out, value);
        this.#disk.put(keyOf(name), out.view());
      }
    }
    named.unsaved.clear();
  }

  #scriptKey(side: Side, sha: string): Buffer {
    return Buffer.concat([this.#slotKey(side, SCRIPTS), Buffer.from(sha, 'hex')]);
  }

  #libraryKey(side: Side, name: string): Buffer {
    return Buffer.concat([librariesKey(this.#db, side), Buffer.from(name)]);
  }

  /** Marks all of the replica as changed. Each step must run between entries, and be followed by `putState`. */
  *rewrite({ databases, scripts, libraries }: Replica, budget: RewriteBudget): Rewrite {
    for (const dataset of [...databases.all]) {
      // A flush may replace the store and the pages. It deletes the old ones from the disk.
      const { store, removedAt, slotsWithRemovals } = dataset;
      const { pages } = dataset.collections;
      for (const _ of store.rewrite(budget)) {
        yield;
        if (store !== dataset.store) break;
      }
      for (let page = 1, { end } = pages.memory; page < Math.min(end, pages.memory.end);) {
        if (budget.take(pages.bytesOf(page))) pages.touch(page++);
        else yield;
      }
      for (let slot = 0; slot < SLOT_COUNT; slot++) {
        if (removedAt.get(slot) === 0) continue;
        while (!budget.take(0)) yield;
        slotsWithRemovals.add(slot);
      }
    }
    for (const [sha, { source }] of [...scripts.all()]) {
      while (!budget.take(source.length)) yield;
      scripts.unsaved.add(sha);
    }
    for (const { name, code } of libraries.all()) {
      while (!budget.take(code.length)) yield;
      libraries.unsaved.add(name);
    }
    return this.replicaRanges;
  }

  /** Deletes everything. */
  clear(): void {
    this.discardChanges();
    this.#log.delete();
    for (const range of this.replicaRanges) this.#disk.deleteRange(...range);
    for (const side of [0, 1] as const) this.#pages[side] = [];
  }

  /**
   * Like `clear`, but first copies the replica to where an operator can restore it from. The log is deleted at once, so
   * after a crash `restore` reports an incomplete member, which is set aside again. Nothing may be written until `done`.
   */
  setAside(done: () => void): void {
    this.#log.delete();
    this.#setAside(this.replicaRanges, () => {
      this.clear();
      done();
    });
  }

  /** All keys but those of the log. */
  get replicaRanges(): readonly KeyRange[] {
    const ofSide = (side: Side): readonly KeyRange[] =>
      (['records', 'pages'] as const).flatMap(content => datasetRanges(content, side, this.#db));
    return [[this.#stateKey, Buffer.of(DiskTable.strongState, this.#db + 1)], ...ofSide(0), ...ofSide(1)];
  }

  /**
   * Loads the member into an empty replica after a restart. If its data is damaged or incomplete, `done` gets the reason,
   * and the caller must set the member aside. The node then rejoins the group under a new id, because the old member's
   * votes and acknowledgements are unknown.
   *
   * @param later runs an action in a later event-loop iteration.
   * @param isOnlyCopy whether there is no group to rejoin. Then the member is used even if the disk has lost entries, and
   * one that cannot be loaded is a failure, which deletes nothing.
   */
  restore(
    replica: Replica,
    later: (action: () => void) => void,
    done: (failure: DiskFailure | undefined, restored: RestoredReplica | string | undefined) => void,
    isOnlyCopy = false,
  ): void {
    const withLog = (found: RestoredGroup | DiskFailure): void => {
      if ('kind' in found) return done(found, undefined);
      const { stored, discardReason } = found;
      this.#readState(replica, (failure, state) => {
        if (failure !== undefined) return done(failure, undefined);
        const fault = discardReason ?? faultOf(stored, state);
        if (fault !== undefined && isOnlyCopy)
          return done({ kind: 'corrupt', message: `keyspace ${this.#db} cannot be loaded: ${fault}` }, undefined);
        if (fault !== undefined) return done(undefined, fault);
        if (stored === undefined || state === undefined) {
          // A member that never had a state may have received a part of a snapshot.
          this.clear();
          return done(undefined, undefined);
        }
        this.#readKeys(replica, state, (failure, damaged) => {
          if (failure !== undefined) return done(failure, undefined);
          runInSlices(openTrees(replica.databases), later, broken =>
            done(undefined, this.#continue(replica, stored, state, damaged, broken)),
          );
        });
      });
    };
    if (isOnlyCopy) readGroup(this.#disk, this.#logKeys, undefined, withLog);
    else restoreGroup(this.#disk, this.#logKeys, withLog);
  }

  /**
   * @param damaged the disk keys of damaged records.
   * @param broken the keys of collections with missing pages.
   * @returns as `restore`.
   */
  #continue(
    replica: Replica,
    log: StoredGroup,
    state: StoredState,
    damaged: readonly Uint8Array[],
    broken: readonly BrokenKey[],
  ): RestoredReplica | string {
    const lost = damaged.length + broken.length;
    // The only replica is worth keeping even with some keys missing.
    if (lost > 0 && !isOnlyVoter(log)) return `${lost} keys are damaged`;
    for (const key of damaged) this.#disk.delete(key);
    this.#log = new GroupLog(this.#disk, log, this.#logKeys, true);
    this.#setJournals(replica, this.#side);
    for (const { dataset, key } of broken) dataset.remove(key);
    this.gate.saved(state.applied, replica.databases.shared.bytes);
    return { ...state, log, damaged: lost };
  }

  #readState(replica: Replica, done: (failure: DiskFailure | undefined, state: StoredState | undefined) => void): void {
    const key = this.#stateKey;
    let state: StoredState | undefined;
    const scripts: [string, CachedScript][] = [];
    let isDamaged = false;
    this.#disk.scan(key, Buffer.of(DiskTable.strongState, this.#db + 1), {
      // The state comes first, because its key is the shortest.
      entry: ({ key: found, value }) => {
        if (found.length === key.length) {
          state = decodeState(value);
          replica.restore(state);
        } else if (found[2] !== state?.side) return;
        else if (found.readUInt16BE(3) < LIBRARIES)
          replica.databases.all[positionIn(found)]!.recordRemoval(found.readUInt16BE(3), value.readDoubleBE());
        else if (found.readUInt16BE(3) === LIBRARIES) replica.libraries.restore(readLibrary(readerOf(value)));
        else scripts.push([found.toString('hex', SLOT_KEY_BYTES), readScript(readerOf(value))]);
      },
      damaged: () => {
        isDamaged = true;
      },
      end: failure => {
        for (const [sha, script] of scripts.sort(([, a], [, b]) => a.number - b.number))
          replica.scripts.restore(sha, script);
        done(failure, isDamaged ? undefined : state);
      },
    });
  }

  /** Reads the records and pages of all datasets. */
  #readKeys(
    { databases }: Replica,
    { side, applied }: StoredState,
    done: (failure: DiskFailure | undefined, damaged: readonly Uint8Array[]) => void,
  ): void {
    const damaged: Uint8Array[] = [];
    this.#side = side;
    // Deletes a partially received snapshot.
    this.#clearKeys(this.otherSide);
    // Discards pages that were written early for a dataset which the state does not have yet.
    for (const range of datasetRanges('pages', side, this.#db, databases.all.length)) this.#disk.deleteRange(...range);
    const readFrom = (position: number, failure?: DiskFailure): void => {
      const dataset = databases.all[position];
      if (failure !== undefined || dataset === undefined) return done(failure, damaged);
      this.#readRecords(dataset, position, damaged, failure => {
        if (failure !== undefined) return done(failure, damaged);
        this.#pagesOf(position).restore(dataset.collections.pages, applied, failure => readFrom(position + 1, failure));
      });
    };
    readFrom(0);
  }

  /** @param damaged collects the disk keys of damaged records. */
  #readRecords(
    dataset: Dataset,
    position: number,
    damaged: Uint8Array[],
    end: (failure: DiskFailure | undefined) => void,
  ): void {
    const reader = new RecordReader(this.#actors);
    const [table, id] = datasetPrefix('records', this.#side, this.#db, position);
    this.#disk.scan(Buffer.of(table, id), Buffer.of(table, id + 1), {
      entry: ({ bytes, keyAt, valueAt, end }) => {
        try {
          const { slot, key } = reader.key(bytes, keyAt, valueAt);
          const { dot, expiry, value } = reader.record(bytes, valueAt, end);
          const changed = Math.max(dot.stamp, expiry?.dot.stamp ?? 0);
          const type = dataset.types.typeOf(dot.actor);
          dataset.restore(slot, key, { type, version: changed, expiryAtMs: expiry?.atMs ?? 0, value: value! });
        } catch (error) {
          if (!(error instanceof MalformedMessageError)) throw error;
          damaged.push(Buffer.from(bytes.subarray(keyAt, valueAt)));
        }
      },
      damaged: key => void damaged.push(Buffer.from(key)),
      end,
    });
  }

  #clearKeys(side: Side): void {
    for (const content of ['records', 'pages'] as const)
      for (const range of datasetRanges(content, side, this.#db)) this.#disk.deleteRange(...range);
    this.#pages[side] = [];
  }

  #sideKey(side: number): Buffer {
    return Buffer.of(DiskTable.strongState, this.#db, side);
  }

  #slotKey(side: Side, slot: number): Buffer {
    return Buffer.of(DiskTable.strongState, this.#db, side, slot >>> 8, slot & 0xff);
  }

  #removalKey(side: Side, slot: number, position: number): Buffer {
    const key = this.#slotKey(side, slot);
    if (position === 0) return key;
    suffix.reset();
    writePosition(suffix, position);
    return Buffer.concat([key, suffix.view()]);
  }
}

/** The position of the dataset in the disk key of a removal. */
function positionIn(key: Buffer): number {
  return key.length === SLOT_KEY_BYTES ? 0 : readPosition(readerOf(key, SLOT_KEY_BYTES));
}

interface BrokenKey {
  readonly dataset: Dataset;
  readonly key: Buffer;
}

/** Rebuilds the large collections. @returns the keys whose pages are damaged or missing. */
function* openTrees({ all }: Databases): Steps<readonly BrokenKey[]> {
  const broken: BrokenKey[] = [];
  for (const dataset of all) for (const key of yield* dataset.collections.openRestored()) broken.push({ dataset, key });
  return broken;
}

function isOnlyVoter({ snapshot, entries }: StoredGroup): boolean {
  const changed = entries.findLast(entry => entry.kind === 'configuration');
  const { voters } = changed?.kind === 'configuration' ? changed.configuration : snapshot.meta.configuration;
  return voters.length === 1;
}

/** Why the log and the state do not match; undefined if they do, or if neither exists. */
export function faultOf(log: StoredGroup | undefined, state: StoredState | undefined): string | undefined {
  if (log === undefined && state === undefined) return undefined;
  if (log === undefined || state === undefined) return 'a part of it is missing';
  const last = log.entries.at(-1)?.index ?? log.snapshot.meta.index;
  const isBetween = state.applied >= log.snapshot.meta.index && state.applied <= last;
  return isBetween ? undefined : 'the keys do not belong to the log';
}
