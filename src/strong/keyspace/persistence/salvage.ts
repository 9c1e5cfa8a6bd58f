import type { DiskFailure, KeyRange, TableDisk } from '../../../lib/ports/disk.ts';
import { DiskTable } from '../../../lib/ports/disk-tables.ts';
import { NEWEST_VERSION } from '../../../protocol/redis/log-version.ts';
import { Configuration, type MemberId } from '../../../raft/configuration.ts';
import type { Entry } from '../../../raft/entry.ts';
import { GroupLog, type RestoredGroup, readGroup } from '../../../raft/host/group-log.ts';
import { unpack } from '../../../raft/host/packed.ts';
import { parseEntry } from '../../../raft/host/raft-wire.ts';
import { BOOTSTRAP_TERM } from '../../../raft/snapshot.ts';
import { FIRST_GENERATION } from '../../machine/generation.ts';
import { ONLY_FIRST_DATABASE } from '../../machine/placements.ts';
import { snapshotAt } from '../../member/log-compaction.ts';
import { datasetRanges } from '../../member/persistence/dataset-ids.ts';
import {
  decodeState,
  encodeState,
  faultOf,
  logKeysOf,
  type StoredState,
} from '../../member/persistence/replica-disk.ts';
import { resultOf, type Task } from '../shards/shard-tasks.ts';

/** Above the index of every page, and the version of every key, that a lost state can have had. */
const FAR_AHEAD = 2 ** 44;

/**
 * Makes the only member of a group loadable after its disk has lost entries, with all keys that are readable. Its log
 * and its state must match, so the log begins again at the state, and a state that is gone is made up.
 */
export class MemberSalvage {
  /** What is missing, for the operator. */
  finding: string | undefined;
  failure: DiskFailure | undefined;
  readonly #disk: TableDisk;
  readonly #db: number;

  constructor(disk: TableDisk, db: number) {
    this.#disk = disk;
    this.#db = db;
  }

  /** @param id of the member that continues the group. */
  *run(id: MemberId, nowMs: number): Task<void> {
    const log = yield* resultOf<RestoredGroup | DiskFailure>(done =>
      readGroup(this.#disk, logKeysOf(this.#db), undefined, done),
    );
    if ('kind' in log) this.failure = log;
    const stored = yield* this.#readState();
    if ('kind' in log || (stored !== undefined && faultOf(log.stored, stored) === undefined)) return;
    const state = stored ?? (yield* this.#guessState(nowMs));
    const entries = state === undefined ? [] : yield* this.#entriesAfter(state.applied);
    if (this.failure !== undefined) return;

    if (state === undefined) new GroupLog(this.#disk, undefined, logKeysOf(this.#db)).delete();
    else this.#restart(id, state, entries);
    if (stored !== undefined) this.finding = `its log is incomplete, and now begins after entry ${stored.applied}`;
    else if (state !== undefined)
      this.finding = 'its state is missing, and with it the keys of all databases but its first';
    else this.finding = `nothing is left of it: COTERIE GROUPS BOOTSTRAP ${this.#db} starts it empty`;
    this.failure = yield* resultOf<DiskFailure | undefined>(done => this.#disk.flush(done));
  }

  #restart(id: MemberId, state: StoredState, entries: readonly Entry[]): void {
    const { side, applied, generation, placements } = state;
    const log = new GroupLog(this.#disk, undefined, logKeysOf(this.#db));
    const meta = { index: applied, term: BOOTSTRAP_TERM, configuration: new Configuration([id]) };
    log.begin(id, { term: entries.at(-1)?.term ?? BOOTSTRAP_TERM, vote: undefined }, snapshotAt(meta));
    log.put({ hardState: undefined, entries }, undefined);
    this.#disk.put(this.#stateKey, encodeState(side, applied, generation, state));
    // They would turn up in the next database that is used.
    for (const range of datasetRanges('records', side, this.#db, placements.length)) this.#disk.deleteRange(...range);
  }

  *#readState(): Task<StoredState | undefined> {
    let state: StoredState | undefined;
    yield* this.#scan([this.#stateKey, Buffer.of(...this.#stateKey, 0)], value => {
      state = decodeState(value);
    });
    return state;
  }

  /** Undefined if there are no keys either. */
  *#guessState(nowMs: number): Task<StoredState | undefined> {
    const counts = [0, 0] as [number, number];
    for (const side of [0, 1] as const)
      yield* this.#scan(datasetRanges('records', side, this.#db)[0]!, () => counts[side]++);
    if (counts[0] + counts[1] === 0) return undefined;
    return {
      side: counts[1] > counts[0] ? 1 : 0,
      applied: FAR_AHEAD,
      generation: FIRST_GENERATION,
      version: FAR_AHEAD,
      time: { ms: nowMs, offsetMs: 0 },
      logVersion: NEWEST_VERSION,
      digest: 0,
      placements: ONLY_FIRST_DATABASE,
    };
  }

  /** The entries that continue the state. They may have been acknowledged. */
  *#entriesAfter(applied: number): Task<readonly Entry[]> {
    const keys = logKeysOf(this.#db);
    const entries: Entry[] = [];
    yield* this.#scan([keys.entryKey(applied + 1), keys.to], value => {
      const entry = parseEntry(unpack(value));
      if (entry?.index === applied + 1 + entries.length && entry.kind !== 'configuration') entries.push(entry);
    });
    return entries;
  }

  *#scan([from, to]: KeyRange, found: (value: Buffer) => void): Task<void> {
    this.failure ??= yield* resultOf<DiskFailure | undefined>(end =>
      this.#disk.scan(from, to, { entry: ({ value }) => found(value), damaged: key => this.#disk.delete(key), end }),
    );
  }

  get #stateKey(): Buffer {
    return Buffer.of(DiskTable.strongState, this.#db);
  }
}
