import type { RdbRequest } from '../../commands/server-ports/rdb-export.ts';
import type { Database, OrderedDatabase } from '../../keyspaces/database.ts';
import { CopyError, type KeyspaceCopy } from '../../keyspaces/keyspace-copy.ts';
import { CHECKPOINT_KEY } from '../../lib/key-name.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import { EXPIRING_HASH_VERSION } from '../../rdb/expiring-hashes.ts';
import { RdbFileOutput } from '../../rdb/file-output.ts';
import { WRITTEN_VERSION } from '../../rdb/payload.ts';
import type { ReplyWriter } from '../../resp/reply-writer.ts';
import type { Session } from '../sessions/session.ts';
import { type Pause, RETRYING, ScannedKeys, WAITING } from './scanned-keys.ts';

/** Backpressure: the transfer continues only while the client has fewer unread bytes than this. */
const MAX_UNREAD_BYTES = 4 << 20;
/** A client that reads nothing for this long is disconnected, because its snapshot holds memory. */
const STALL_TIMEOUT_MS = 60_000;
/** How long the strong keyspaces may take to confirm that this node is up to date. */
const START_TIMEOUT_MS = 10_000;
/** The pause before a failed read is retried. */
const RETRY_MS = 500;

export interface TransferPorts {
  readonly clock: Clock;
  readonly log: Log;
  /** 40 random characters, which mark the end of the file. */
  readonly delimiter: string;
  disconnect(): void;
}

/**
 * Sends an RDB file to one client, in the format of Redis's diskless replication: `$EOF:`, a delimiter, the file, and
 * the delimiter again. It runs in time slices, at the pace at which the client reads.
 */
export class RdbTransfer {
  readonly #session: Session;
  readonly #request: RdbRequest;
  readonly #keyspaces: readonly Database[];
  readonly #ports: TransferPorts;
  /** Completes the reply. Until then the connection runs no other command. */
  readonly #fill: (write: (reply: ReplyWriter) => void) => void;
  readonly #copies = new Map<Database, KeyspaceCopy | 'requested'>();
  /** Undefined until all strong keyspaces have a copy. */
  #chunks: Iterator<Uint8Array | Pause, void> | undefined;
  /** What the next slice waits for. */
  #waitsFor: 'iteration' | 'reader' | 'keyspace' | 'retry' | undefined;
  #progressMs: number;
  #keys = 0;
  isOver = false;

  /** @param keyspaces those with a requested database. */
  constructor(session: Session, request: RdbRequest, keyspaces: readonly Database[], ports: TransferPorts) {
    this.#session = session;
    this.#request = request;
    this.#keyspaces = keyspaces;
    this.#ports = ports;
    this.#fill = session.defer();
    this.#progressMs = ports.clock.monotonicMs();
    this.#requestCopies();
  }

  tick(nowMs: number): void {
    const { isClosed, connection } = this.#session;
    const idleMs = nowMs - this.#progressMs;
    if (isClosed || connection.isClosing) this.#abort('the connection was closed');
    else if (this.#chunks === undefined && idleMs < START_TIMEOUT_MS) this.#requestCopies();
    else if (this.#chunks === undefined) {
      this.#end();
      this.#fill(reply => reply.error('UNAVAILABLE this node cannot confirm that it has all writes: try another node'));
    } else if (this.#waitsFor === 'retry' && idleMs >= RETRY_MS) this.#schedule();
    else if (this.#waitsFor !== 'reader') return;
    else if (connection.queuedBytes < MAX_UNREAD_BYTES) this.#schedule();
    else if (idleMs >= STALL_TIMEOUT_MS) this.#abort(`the client has read nothing for ${STALL_TIMEOUT_MS / 1_000} s`);
  }

  #requestCopies(): void {
    const strong = this.#keyspaces.filter((each): each is OrderedDatabase => each.commands !== undefined);
    const startIfReady = (): void => {
      if (this.#chunks !== undefined || !strong.every(each => typeof this.#copies.get(each) === 'object')) return;
      this.#chunks = this.#file();
      this.#schedule();
    };
    for (const keyspace of strong.filter(each => !this.#copies.has(each))) {
      this.#copies.set(keyspace, 'requested');
      keyspace.copy(copy => {
        if (this.isOver) return copy?.end();
        if (copy === undefined) return void this.#copies.delete(keyspace);
        this.#copies.set(keyspace, copy);
        startIfReady();
      });
    }
    startIfReady();
  }

  /** Yields once per time slice. @throws CopyError */
  *#file(): Generator<Uint8Array | Pause, void> {
    const { databases, hasKeys, hasFieldExpiry } = this.#request;
    const copies = this.#copies as ReadonlyMap<Database, KeyspaceCopy>;
    const expiresFields = [...copies.values()].some(copy => copy.withFieldExpiry.some(db => databases.has(db)));
    // Redis refuses a later version than its own, so the file claims no more than it needs.
    const file = new RdbFileOutput(
      hasKeys && hasFieldExpiry && expiresFields ? EXPIRING_HASH_VERSION : WRITTEN_VERSION,
    );
    yield Buffer.from(`$EOF:${this.#ports.delimiter}\r\n`);
    for (const code of librariesOf(copies.values())) file.addLibrary(code);
    for (const keyspace of hasKeys ? this.#keyspaces : []) {
      const steps =
        keyspace.commands === undefined
          ? new ScannedKeys(keyspace, () => this.#schedule()).keys()
          : copies.get(keyspace)!.keys(this.#request);
      for (const step of steps) {
        if (step === WAITING || step === RETRYING) yield step;
        else if (step === undefined) yield file.take();
        else if (CHECKPOINT_KEY.equals(step.key))
          throw new CopyError(`the import into database ${step.db} has not ended, so its keys would never expire`);
        else {
          this.#keys++;
          file.addKey(databases.get(step.db)!, step);
        }
        while (file.isFull) yield file.take();
      }
    }
    yield file.finish();
  }

  #schedule(): void {
    if (this.isOver || this.#waitsFor === 'iteration') return;
    this.#waitsFor = 'iteration';
    this.#session.runLater(() => this.#runSlice());
  }

  #runSlice(): void {
    if (this.isOver) return;
    const session = this.#session;
    this.#progressMs = this.#ports.clock.monotonicMs();
    this.#waitsFor = 'reader';
    if (session.isClosed || session.connection.queuedBytes >= MAX_UNREAD_BYTES) return;
    try {
      const { done, value } = this.#chunks!.next();
      if (done) this.#finish();
      else if (value === WAITING) this.#waitsFor = 'keyspace';
      else if (value === RETRYING) this.#waitsFor = 'retry';
      else {
        // `SYNC` is a barrier, so no earlier reply is pending.
        session.output.raw(value);
        this.#schedule();
      }
    } catch (error) {
      // An error reply would look like a part of the file.
      this.#abort(error instanceof CopyError ? error.message : session.failed([Buffer.from('sync')], error));
    }
  }

  #finish(): void {
    const { connection } = this.#session;
    this.#end();
    this.#ports.log.info('sent an RDB file', { client: connection.address, keys: this.#keys });
    // No stream of writes follows.
    connection.closeAfterReply();
    this.#fill(reply => reply.raw(Buffer.from(this.#ports.delimiter)));
  }

  /** The missing delimiter tells the client that the file is incomplete. */
  #abort(reason: string): void {
    this.#end();
    this.#ports.log.warn('stopped sending an RDB file', { client: this.#session.connection.address, reason });
    this.#ports.disconnect();
  }

  #end(): void {
    this.isOver = true;
    for (const copy of this.#copies.values()) if (copy !== 'requested') copy.end();
  }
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
