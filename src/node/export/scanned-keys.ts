import { ANY_LENGTH, transactionOf } from '../../commands/core/key-operation.ts';
import { knownCommand } from '../../commands/execution/command-lookup.ts';
import type { KeyedDatabase } from '../../engine/database.ts';
import { CopyError, WAITING } from '../../engine-host/keyspace-copy.ts';
import { EXPIRING_HASH } from '../../protocol/rdb/expiring-hashes.ts';
import type { KeyOutput } from '../../protocol/rdb/file-output.ts';
import { Payload } from '../../protocol/rdb/payload.ts';
import { ENCODING } from '../../protocol/rdb/value-output.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { bulkIn, errorIn, isErrorReply, statusIn } from '../../protocol/resp/encoded-reply.ts';
import { PAGED, PLAIN } from '../../records/crdt/paged-dumps.ts';
import { END_OF_KEYS, FIRST_POSITION, type ScanPosition } from '../../storage/operations/key-page.ts';
import { errorOf, isCollection, type Outcome } from '../../storage/operations/outcome.ts';
import { NEVER } from '../../storage/records/record.ts';

const KEYS_PER_PAGE = 200;
/** The keys of a page are read together up to this length. Longer strings are read one by one. */
const SHORT_BYTES = 64 << 10;
/** Collections are read together up to this size. Larger ones are read page by page. */
const SMALL_COLLECTION_BYTES = 256 << 10;
const COLLECTIONS_AT_ONCE = 16;

/** A read fails if one of its replicas dies meanwhile. The transfer pauses before each retry. */
const MAX_TRIES = 20;

const DUMP = Buffer.from('dump');

/** Asks the caller to resume only after a pause. */
export const RETRYING: unique symbol = Symbol('retrying');

export type Pause = typeof WAITING | typeof RETRYING;

/** Starts a read. */
type Operation<T> = (done: (result: T | CopyError) => void) => void;

type Page = Exclude<Parameters<Parameters<KeyedDatabase['listKeys']>[2]>[0], { readonly unavailable: string }>;

interface FoundKey {
  readonly key: Buffer;
  readonly expiryAtMs: number | undefined;
  /** A string, or else a value in RDB format with its type byte. */
  readonly value: Buffer;
  readonly isString?: true;
}

/** What a read has found: a value, no key, or something that needs another read. */
type Read = FoundKey | undefined | 'long' | 'collection' | 'large collection';

type Replied = Extract<Outcome, { readonly status: 'replied' }>;

/**
 * The keys of a keyspace that is not strong, read as a client would with `SCAN` and `DUMP`. Every key that exists
 * throughout is included, as it was at some time during the scan.
 */
export class ScannedKeys {
  readonly #database: KeyedDatabase;
  readonly #output: KeyOutput;
  readonly #hasFieldExpiry: boolean;
  readonly #wake: () => void;

  /** @param hasFieldExpiry false makes hash fields permanent. */
  constructor(database: KeyedDatabase, output: KeyOutput, hasFieldExpiry: boolean, wake: () => void) {
    this.#hasFieldExpiry = hasFieldExpiry;
    this.#output = output;
    this.#database = database;
    this.#wake = wake;
  }

  /** @throws CopyError */
  *write(): Generator<undefined | Pause> {
    for (let from = FIRST_POSITION; from !== END_OF_KEYS; yield) {
      const [page] = yield* this.#all<Page>([done => this.#list(from, done)]);
      const { keys, next } = page!;
      const reads = yield* this.#all<Read>(keys.map(key => done => this.#read(key, SHORT_BYTES, done)));
      const collections: Buffer[] = [];
      for (const [i, key] of keys.entries()) {
        let read = reads[i];
        if (read === 'long') [read] = yield* this.#all<Read>([done => this.#read(key, ANY_LENGTH, done)]);
        if (read === 'collection') collections.push(key);
        else if (read === 'large collection') yield* this.#pagesOf(key);
        else yield* this.#found([read]);
      }
      while (collections.length > 0) {
        const some = collections.splice(0, COLLECTIONS_AT_ONCE);
        const dumps = yield* this.#all<Replied>(some.map(key => done => this.#dump(key, [], done)));
        for (const [i, key] of some.entries()) {
          const found = valueIn(key, dumps[i]!);
          if (found?.value[0] === EXPIRING_HASH && !this.#hasFieldExpiry) yield* this.#pagesOf(key);
          else yield* this.#found([found]);
        }
      }
      from = next;
    }
  }

  *#pagesOf(key: Buffer): Generator<undefined | Pause> {
    const form = this.#hasFieldExpiry ? PAGED : PLAIN;
    const opened = (yield* this.#all<Replied>([done => this.#dump(key, [form], done)]))[0]!;
    const id = statusIn(opened.reply);
    if (id === undefined) return yield* this.#found([valueIn(key, opened)]);
    for (let page = 0; ; page++, yield) {
      const args = [id, Buffer.from(String(page))];
      const bytes = (yield* this.#all<Replied>([done => this.#dump(key, args, done)]))[0]!.reply.subarray(1);
      if (bytes.length === 0) return;
      if (page > 0) this.#output.value.raw(bytes);
      else yield* this.#found([{ key, expiryAtMs: expiryOf(opened), value: bytes }]);
    }
  }

  *#found(reads: readonly Read[]): Generator<undefined> {
    const output = this.#output;
    for (const { key, expiryAtMs, value, isString } of reads.filter(read => typeof read === 'object')) {
      output.beginKey(this.#database.policy.db, key, expiryAtMs, isString ? ENCODING.string : value[0]!);
      if (isString) output.value.string(value);
      else output.value.raw(value, 1);
      if (output.value.isFull) yield;
    }
  }

  /** Runs the operations, and retries those that fail. @throws CopyError */
  *#all<T>(operations: readonly Operation<T>[], tries = 1): Generator<Pause, T[]> {
    const results = yield* this.#once(operations);
    const failed = operations.filter((_, i) => results[i] instanceof CopyError);
    if (failed.length === 0) return results as T[];
    if (tries === MAX_TRIES) throw results.find(result => result instanceof CopyError);
    yield RETRYING;
    const retried = yield* this.#all(failed, tries + 1);
    return results.map(result => (result instanceof CopyError ? (retried.shift() as T) : result));
  }

  /** Starts the operations, and waits for their results. */
  *#once<T>(operations: readonly Operation<T>[]): Generator<typeof WAITING, (T | CopyError)[]> {
    const results: (T | CopyError)[] = [];
    let left = operations.length;
    let isWaiting = false;
    for (const [i, start] of operations.entries())
      start(result => {
        results[i] = result;
        if (--left === 0 && isWaiting) this.#wake();
      });
    for (isWaiting = true; left > 0;) yield WAITING;
    return results;
  }

  #list(from: ScanPosition, done: (page: Page | CopyError) => void): void {
    const { db } = this.#database.policy;
    this.#database.listKeys(from, KEYS_PER_PAGE, page =>
      done('unavailable' in page ? new CopyError(`database ${db} is unavailable: ${page.unavailable}`) : page),
    );
  }

  #read(key: Buffer, maxValueBytes: number, done: (read: Read | CopyError) => void): void {
    const { db, read: need } = this.#database.policy;
    const complete = (outcome: Outcome): void => {
      if (outcome.status !== 'read') return done(this.#failure(errorOf(outcome)));
      const { found } = outcome;
      if (found === undefined) return done(undefined);
      if (isCollection(found)) return done(found.length > SMALL_COLLECTION_BYTES ? 'large collection' : 'collection');
      if (found.length > maxValueBytes) return done('long');
      done({ key, expiryAtMs: expiryOf(found), value: Buffer.from(found.valueInPlace()), isString: true });
    };
    this.#database.run({ kind: 'read', db, slot: slotOf(key), key, need, maxValueBytes }, { complete });
  }

  /** @param paging see `paged-dumps.ts`. */
  #dump(key: Buffer, paging: readonly Buffer[], done: (dump: Replied | CopyError) => void): void {
    const { db, read: need } = this.#database.policy;
    const complete = (outcome: Outcome): void => {
      if (outcome.status !== 'replied') return done(this.#failure(errorOf(outcome)));
      const { reply } = outcome;
      if (isErrorReply(reply)) return done(this.#failure(errorIn(reply, 'utf8')!));
      done({ ...outcome, reply: Buffer.from(reply) });
    };
    const args = [DUMP, key, ...paging];
    const target = { db, slot: slotOf(key), key, need, readNeed: need };
    this.#database.run(transactionOf({ command: knownCommand(args), args }, 2, target), { complete });
  }

  #failure(error: string): CopyError {
    return new CopyError(`a key of database ${this.#database.policy.db} cannot be read: ${error}`);
  }
}

/** @returns undefined if the key has been deleted since it was listed. */
function valueIn(key: Buffer, dump: Replied): FoundKey | undefined {
  const bulk = bulkIn(dump.reply);
  if (bulk === undefined) return undefined;
  const { value } = new Payload(bulk);
  return { key, expiryAtMs: expiryOf(dump), value };
}

function expiryOf({ expiryAtMs }: { readonly expiryAtMs: number }): number | undefined {
  return expiryAtMs === NEVER ? undefined : expiryAtMs;
}
