import { NO_REPLICA, type RdbRequest } from '../../commands/ports/saves.ts';
import type { Database, StrongDatabase } from '../../engine/database.ts';
import { CopyError, type KeyspaceCopy, WAITING } from '../../engine-host/keyspace-copy.ts';
import type { Clock } from '../../lib/ports/clock.ts';
import { EXPIRING_HASH, EXPIRING_HASH_VERSION } from '../../protocol/rdb/expiring-hashes.ts';
import { type KeyOutput, RdbFileOutput } from '../../protocol/rdb/file-output.ts';
import { WARNINGS_FIELD } from '../../protocol/rdb/file-warnings.ts';
import { WRITTEN_VERSION } from '../../protocol/rdb/payload.ts';
import { CHECKPOINT_KEY } from '../../protocol/redis/key-limits.ts';
import { StrongKeyspace } from '../../strong/keyspace/strong-keyspace.ts';
import { isSharded } from '../../strong/machine/shards/shard-map.ts';
import { hiddenKeysProblem } from '../cluster/hidden-databases.ts';
import { type Pause, RETRYING, ScannedKeys } from './scanned-keys.ts';
import { UnloadableKeys } from './unloadable-keys.ts';

/** How long the strong keyspaces may take to confirm that this node is up to date. */
export const START_TIMEOUT_MS = 10_000;
/** The pause before a failed read is retried. */
const RETRY_MS = 500;

/** Receives an RDB file. Unless the snapshot is cancelled, it ends with one call of `finish`, `fail` or `timedOut`. */
export interface RdbSink {
  /** Runs the time slice in the next event-loop iteration. */
  runLater(slice: () => void): void;
  /** The point in time is fixed now. @returns the auxiliary fields of the file's header. */
  begin(copies: ReadonlyMap<Database, KeyspaceCopy>): Readonly<Record<string, string>>;
  /** Backpressure. The snapshot continues at the first `resume` or `tick` at which this is false. */
  isFull(): boolean;
  write(chunk: Uint8Array): void;
  /** @param warnings name the keys for which Redis would refuse the file, or abort. */
  finish(keys: number, warnings: readonly string[]): void;
  /** @param error a `CopyError`, or a bug. */
  fail(error: unknown): void;
  /** No leader has confirmed that this node is up to date. `begin` has not been called. */
  timedOut(): void;
}

/** Produces an RDB file in time slices, at the pace of its sink, while commands continue to run. */
export class RdbSnapshot {
  readonly #request: RdbRequest;
  readonly #keyspaces: readonly Database[];
  readonly #sink: RdbSink;
  readonly #clock: Clock;
  readonly #startTimeoutMs: number;
  readonly #copies = new Map<Database, KeyspaceCopy | 'requested'>();
  /** Undefined until all strong keyspaces have a copy. */
  #chunks: Iterator<Uint8Array | Pause, void> | undefined;
  /** What the next slice waits for. */
  #waitsFor: 'iteration' | 'sink' | 'keyspace' | 'retry' | undefined;
  #progressMs: number;
  readonly #unloadable = new UnloadableKeys();
  #keys = 0;
  #isOver = false;

  /** The first `tick` starts it. @param keyspaces those with a requested database. */
  constructor(
    request: RdbRequest,
    keyspaces: readonly Database[],
    sink: RdbSink,
    clock: Clock,
    startTimeoutMs = START_TIMEOUT_MS,
  ) {
    this.#request = request;
    this.#keyspaces = keyspaces;
    this.#sink = sink;
    this.#clock = clock;
    this.#startTimeoutMs = startTimeoutMs;
    this.#progressMs = clock.monotonicMs();
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** As in `KeyspaceCopy`. */
  get isFlushed(): boolean {
    return this.#copies.values().some(copy => copy !== 'requested' && copy.isFlushed);
  }

  /** For how long the sink has been full. */
  stalledMs(nowMs: number): number {
    return this.#waitsFor === 'sink' ? nowMs - this.#progressMs : 0;
  }

  tick(nowMs: number): void {
    if (this.#isOver) return;
    const idleMs = nowMs - this.#progressMs;
    if (this.#chunks === undefined && idleMs < this.#startTimeoutMs) this.#requestCopies();
    else if (this.#chunks === undefined) {
      this.cancel();
      this.#sink.timedOut();
    } else if (this.#waitsFor === 'retry' && idleMs >= RETRY_MS) this.#schedule();
    else this.resume();
  }

  resume(): void {
    if (this.#waitsFor === 'sink' && !this.#sink.isFull()) this.#schedule();
  }

  /** Releases the copies. The sink gets no further call. */
  cancel(): void {
    this.#isOver = true;
    for (const copy of this.#copies.values()) if (copy !== 'requested') copy.end();
  }

  #requestCopies(): void {
    const strong = this.#keyspaces.filter((each): each is StrongDatabase => each.commands !== undefined);
    const startIfReady = (): void => {
      if (this.#chunks !== undefined || !strong.every(each => typeof this.#copies.get(each) === 'object')) return;
      this.#chunks = this.#file(this.#sink.begin(this.#copies as ReadonlyMap<Database, KeyspaceCopy>));
      this.#schedule();
    };
    for (const keyspace of strong.filter(each => !this.#copies.has(each))) {
      this.#copies.set(keyspace, 'requested');
      keyspace.copy(copy => {
        if (this.#isOver) return copy?.end();
        if (copy === undefined) return void this.#copies.delete(keyspace);
        this.#copies.set(keyspace, copy);
        startIfReady();
      });
    }
    startIfReady();
  }

  /** Yields once per time slice. @throws CopyError */
  *#file(auxiliary: Readonly<Record<string, string>>): Generator<Uint8Array | Pause, void> {
    const { databases, hasKeys, hasFieldExpiry } = this.#request;
    const copies = this.#copies as ReadonlyMap<Database, KeyspaceCopy>;
    // Another node may have more databases, and a backup without them would look complete.
    const hidden = hasKeys ? hiddenKeysProblem(this.#keyspaces, copies) : undefined;
    if (hidden !== undefined) throw new CopyError(hidden);
    // Redis refuses a later version than its own, so the file claims no more than it needs.
    const expiresFields = hasKeys && hasFieldExpiry && this.#keyspaces.some(each => this.#expiresFields(each));
    const file = new RdbFileOutput(expiresFields ? EXPIRING_HASH_VERSION : WRITTEN_VERSION);
    file.value.compression = this.#request.compresses === false ? 'none' : 'fast';
    const output = this.#keysInto(file, expiresFields);
    for (const [name, value] of Object.entries(auxiliary)) file.addAuxiliary(name, value);
    for (const code of librariesOf(copies.values())) file.addLibrary(code);
    for (const keyspace of hasKeys ? this.#keyspaces : []) {
      for (const index of copies.get(keyspace)?.indexes ?? [])
        if (databases.has(index.db)) file.addIndex({ ...index, db: databases.get(index.db)! });
      for (const feed of copies.get(keyspace)?.feeds ?? [])
        if (databases.has(feed.db)) file.addFeed({ ...feed, db: databases.get(feed.db)! });
      const steps =
        keyspace.commands === undefined
          ? new ScannedKeys(keyspace, output, hasFieldExpiry, () => this.#schedule()).write()
          : copies.get(keyspace)!.writeKeys(this.#request, output, () => this.#schedule());
      for (const step of steps) {
        yield step ?? file.take();
        while (file.value.isFull) yield file.take();
      }
    }
    const { warnings } = this.#unloadable;
    if (warnings.length > 0) file.addAuxiliary(WARNINGS_FIELD, warnings.join('\n'));
    while (file.value.isFull) yield file.take();
    yield file.finish();
  }

  /** Of a keyspace that is not strong, this node knows only its own slots, and only as they are now. */
  #expiresFields(keyspace: Database): boolean {
    if (keyspace.commands === undefined) return (keyspace.collections.records.deadlines?.count ?? 0) > 0;
    const { databases } = this.#copies.get(keyspace) as KeyspaceCopy;
    return databases.some(each => each.hasFieldExpiry && this.#request.databases.has(each.db));
  }

  /** Checks and counts the keys, and renumbers their databases. */
  #keysInto(file: RdbFileOutput, expiresFields: boolean): KeyOutput {
    return {
      value: file.value,
      inspect: part => this.#unloadable.inspect(part),
      markPadded: () => this.#unloadable.markPadded(),
      beginKey: (db, key, expiryAtMs, encoding) => {
        if (key.length === CHECKPOINT_KEY.length && CHECKPOINT_KEY.equals(key))
          throw new CopyError(`the import into database ${db} has not ended, so its keys would never expire`);
        this.#keys++;
        this.#unloadable.beginKey(db, key, encoding);
        if (encoding === EXPIRING_HASH && !expiresFields) this.#unloadable.addExpiringHash(db, key);
        file.beginKey(this.#request.databases.get(db)!, key, expiryAtMs, encoding);
      },
    };
  }

  #schedule(): void {
    if (this.#isOver || this.#waitsFor === 'iteration') return;
    this.#waitsFor = 'iteration';
    this.#sink.runLater(() => this.#runSlice());
  }

  #runSlice(): void {
    if (this.#isOver) return;
    this.#progressMs = this.#clock.monotonicMs();
    this.#waitsFor = 'sink';
    if (this.#sink.isFull()) return;
    try {
      const { done, value } = this.#chunks!.next();
      if (done) {
        this.cancel();
        this.#sink.finish(this.#keys, this.#unloadable.warnings);
      } else if (value === WAITING) this.#waitsFor = 'keyspace';
      else if (value === RETRYING) this.#waitsFor = 'retry';
      else {
        this.#sink.write(value);
        this.#schedule();
      }
    } catch (error) {
      this.cancel();
      this.#sink.fail(error);
    }
  }
}

/** @returns an error reply if this node is no voter of a strong keyspace that has one shard. */
export function missingReplica(keyspaces: readonly Database[]): string | undefined {
  for (const keyspace of keyspaces) {
    const voters = keyspace instanceof StrongKeyspace && !isSharded(keyspace.shards.map) ? keyspace.replicasOf(0) : [];
    if (voters.length > 0 && !voters.some(({ isSelf }) => isSelf))
      return `${NO_REPLICA} ${keyspace.policy.name}: connect to ${voters
        .map(({ name }) => name)
        .sort()
        .join(', ')}`;
  }
  return undefined;
}

/** Redis has one set of libraries. @throws CopyError if two keyspaces have different ones under one name. */
function librariesOf(copies: Iterable<KeyspaceCopy>): Iterable<Buffer> {
  const libraries = new Map<string, Buffer>();
  for (const copy of copies)
    for (const [name, code] of copy.libraries) {
      if (libraries.get(name)?.equals(code) === false)
        throw new CopyError(`two keyspaces have different libraries named ${name}: export them separately`);
      libraries.set(name, code);
    }
  return libraries.values();
}
