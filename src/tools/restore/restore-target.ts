import { setTimeout as wait } from 'node:timers/promises';
import { Failure } from '../../io/process/failure.ts';
import { formatAddress } from '../../lib/ports/outbox.ts';
import { ConnectionPool, requestsOver } from '../redis-client/connection-pool.ts';
import { authRequests, type Endpoint, STANDALONE } from '../redis-client/endpoint.ts';
import { keyspacesIn, type ListedKeyspace } from '../redis-client/keyspace-list.ts';
import { noResponse } from '../redis-client/node-list.ts';
import {
  type Connection,
  type Reply,
  type Request,
  RespConnection,
  throwOnError,
} from '../redis-client/resp-client.ts';
import { isTooLarge, transientKindOf } from '../redis-client/transient-errors.ts';
import { READ_CLOCK, WriteDeadlines } from '../redis-client/write-deadlines.ts';
import { StrongSender } from '../strong-sender.ts';
import { bytesOfStep, RetryableError, type Step, sendPipelined } from './restore-step.ts';

/** The limits on steps and bytes in one batch. A larger step is sent alone. */
const MAX_BATCH = 500;
const MAX_BATCH_BYTES = 1 << 20;
/** With shards each slot of a batch is a transaction, so a batch should have several keys of each. */
const MAX_SHARDED_BATCH = 100_000;
const MAX_SHARDED_BATCH_BYTES = 16 << 20;
/** Every node has the working memory for a step of this size. */
export const SMALL_STEP_BYTES = 2 << 20;
/** Retries continue for 15 s. */
const RETRY_MS = 250;
const MAX_TRIES = 60;

/** Qualifies a report on a keyspace that evicts: it acknowledges every write, whether or not the keys fit. */
export const EXCEPT_EVICTED = 'except what it has evicted (see evicted_keys in INFO)';

/** The nodes have refused a step as too large. All earlier steps have succeeded, and the target remains usable. */
export class StepTooLarge extends Failure {}

/** Sends a batch. @param db the selected database. @returns the outcome of each step. @throws Failure */
export type StepSender = (steps: readonly Step[], db: number) => Promise<readonly Reply[]>;

/** Sets keys in a running cluster through one of its nodes. One batch is in flight while the next one is filled. */
export class RestoreTarget {
  readonly #endpoint: string;
  readonly #sendSteps: StepSender;
  readonly close: () => void;
  /** Only those of a target from `open` have batches. */
  deadlines = new WriteDeadlines();
  /** By database number. */
  readonly keyspaces: ReadonlyMap<number, ListedKeyspace>;
  /** The number of acknowledged keys, by keyspace. */
  readonly restored = new Map<number, number>();
  /** The number of keys that steps have found and left alone, by keyspace. */
  readonly existing = new Map<number, number>();
  /** Whether a string of any length may be sent in one command, because no protocol limit applies. */
  takesLongStrings = false;
  /** The largest JSON document to send in one command, for a target that does not refuse large requests itself. */
  maxDocumentBytes = (): number => Number.POSITIVE_INFINITY;
  /** Whether the sender makes a transaction of each slot from the start. */
  writesBySlot = false;
  /** Whether the target may be a Redis server, which lacks Coterie's own commands. */
  isRedis = false;
  /** By keyspace name. */
  readonly #strongSenders = new Map<string, StrongSender>();
  #batch: Step[] = [];
  #batchBytes = 0;
  #db = -1;
  #inFlight: Promise<void> = Promise.resolve();
  #failure: unknown;

  /** @param endpoint for messages. */
  constructor(endpoint: string, keyspaces: ReadonlyMap<number, ListedKeyspace>, send: StepSender, close = () => {}) {
    this.#endpoint = endpoint;
    this.keyspaces = keyspaces;
    this.#sendSteps = send;
    this.close = close;
  }

  /** For a Redis server. @param connection needs no authentication. @param name for messages. */
  static on(connection: Connection, name: string, keyspaces: ReadonlyMap<number, ListedKeyspace>): RestoreTarget {
    const target = RestoreTarget.#unfenced(connection, name, keyspaces);
    target.isRedis = true;
    return target;
  }

  static #unfenced(
    connection: Connection,
    name: string,
    keyspaces: ReadonlyMap<number, ListedKeyspace>,
  ): RestoreTarget {
    const send: StepSender = steps => sendPipelined(requestsOver(connection, name), steps);
    return new RestoreTarget(name, keyspaces, send, () => connection.close());
  }

  /** Like `on`, for a node. Its strong keyspaces may have elections meanwhile. */
  static #onNode(
    connection: Connection,
    name: string,
    keyspaces: ReadonlyMap<number, ListedKeyspace>,
    pool?: ConnectionPool,
  ): RestoreTarget {
    const sendRequests = requestsOver(connection, name);
    const send: StepSender = async (steps, db) => {
      const keyspace = keyspaces.get(db)!;
      if (!keyspace.isStrong || steps[0]!.requests[0]![0] === 'SELECT') return sendPipelined(sendRequests, steps);
      const sender = target.#strongSenders.getOrInsertComputed(
        keyspace.name,
        () => new StrongSender(sendRequests, pool),
      );
      return sender.send(steps, db);
    };
    const target: RestoreTarget = new RestoreTarget(name, keyspaces, send, () => {
      connection.close();
      pool?.close();
    });
    return target;
  }

  /** @param isReadOnly whether the steps only read, and so need no fence. @throws Failure */
  static async open(address: Endpoint, isReadOnly = false): Promise<RestoreTarget> {
    const connection = new RespConnection(address);
    const login = authRequests(address);
    try {
      const replies = await connection.send([...login, ['COTERIE', 'KEYSPACES'], READ_CLOCK, STANDALONE]);
      const keyspaces = keyspacesIn(throwOnError(replies.slice(0, -2)).at(-1)!);
      const name = formatAddress(address);
      if (isReadOnly) return RestoreTarget.#unfenced(connection, name, keyspaces);
      const setup = replies.at(-1) === 'OK' ? [...login, STANDALONE] : login;
      const deadlines = new WriteDeadlines();
      const pool = new ConnectionPool(name, () => new RespConnection(address), setup, deadlines);
      const target = RestoreTarget.#onNode(deadlines.guard(connection, replies.at(-2)!), name, keyspaces, pool);
      target.deadlines = deadlines;
      return target;
    } catch (error) {
      connection.close();
      return noResponse(address, error as Error);
    }
  }

  /** Like `open`, over a connection that needs no authentication. Shards need a pool. */
  static async over(connection: Connection, name: string, pool?: ConnectionPool): Promise<RestoreTarget> {
    const [list] = throwOnError(await connection.send([['COTERIE', 'KEYSPACES']]));
    return RestoreTarget.#onNode(connection, name, keyspacesIn(list!), pool);
  }

  /** The number of the selected keyspace. */
  get db(): number {
    return this.#db;
  }

  /** The selected keyspace. */
  get keyspace(): ListedKeyspace {
    return this.keyspaces.get(this.#db)!;
  }

  /** One line for each keyspace: `keyspace 0 (eventual): 512 keys`. */
  get report(): readonly string[] {
    return [...this.restored].map(([db, keys]) => {
      const { name, evicts } = this.keyspaces.get(db)!;
      const kept = this.existing.has(db) ? `; kept ${this.existing.get(db)} existing` : '';
      return `keyspace ${db} (${name}): ${keys} keys${evicts ? `, ${EXCEPT_EVICTED}` : ''}${kept}`;
    });
  }

  /** Selects the keyspace for the following steps. @throws Failure */
  async select(db: number): Promise<void> {
    if (db === this.#db) return;
    await this.finish();
    this.#db = db;
    await this.#runAll([{ requests: [['SELECT', String(db)]], completesKey: false }], () => {});
    this.restored.set(db, this.restored.get(db) ?? 0);
  }

  /** Counts a key of the selected keyspace that is left alone. */
  countExisting(): void {
    this.existing.set(this.#db, (this.existing.get(this.#db) ?? 0) + 1);
  }

  /**
   * Adds a step to the open batch. Only the rejected steps of a batch are retried, so steps may be reordered.
   *
   * @throws StepTooLarge, or another Failure of this batch or an earlier one
   */
  async add(step: Step): Promise<void> {
    const bytes = bytesOfStep(step);
    if (bytes > SMALL_STEP_BYTES || step.mayBeTooLarge) return this.#runAlone(step);
    const isSharded = this.writesBySlot || this.#strongSenders.get(this.keyspace.name)?.isSharded;
    const maxSteps = isSharded ? MAX_SHARDED_BATCH : MAX_BATCH;
    const maxBytes = isSharded ? MAX_SHARDED_BATCH_BYTES : MAX_BATCH_BYTES;
    if (bytes >= maxBytes) await this.#send();
    this.#batch.push(step);
    this.#batchBytes += bytes;
    if (this.#batch.length >= maxSteps || this.#batchBytes >= maxBytes) await this.#send();
  }

  /** Adds a step that runs after all earlier ones have succeeded, and before all later ones. @throws Failure */
  async addInOrder(step: Step): Promise<void> {
    await this.#send();
    await this.add(step);
    await this.#send();
  }

  /** Runs an idempotent request after all earlier ones have succeeded. @param key as in `Step`. @throws Failure */
  async request(request: Request, key?: Step['key']): Promise<Reply> {
    await this.finish();
    let result: Reply = null;
    await this.#runAll([{ requests: [request], key, completesKey: false, isQuery: true }], (_, reply) => {
      result = reply;
    });
    return result;
  }

  /** Resolves when the cluster has acknowledged all steps. @throws Failure */
  async finish(): Promise<void> {
    await this.#send();
    await this.#drain();
  }

  async #send(): Promise<void> {
    await this.#drain();
    const batch = this.#batch;
    this.#batch = [];
    this.#batchBytes = 0;
    if (batch.length === 0) return;
    this.#inFlight = this.#runAll(batch, (step, reply) => this.#count(step, reply)).catch(error => {
      this.#failure = error;
    });
  }

  async #runAlone(step: Step): Promise<void> {
    await this.finish();
    try {
      await this.#runAll([step], (_, reply) => this.#count(step, reply));
    } catch (error) {
      throw error instanceof Failure && isTooLarge(error.cause) ? new StepTooLarge(1, ...error.lines) : error;
    }
  }

  #count({ completesKey, replyIfExists }: Step, reply: Reply): void {
    if (reply === replyIfExists) this.countExisting();
    else if (completesKey) this.restored.set(this.#db, this.restored.get(this.#db)! + 1);
  }

  async #drain(): Promise<void> {
    await this.#inFlight;
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** @param done called for each successful step. @throws Failure */
  async #runAll(steps: readonly Step[], done: (step: Step, reply: Reply) => void): Promise<void> {
    let left = steps;
    for (let tries = 1; ; tries++) {
      const replies = await this.#sendSteps(left, this.#db);
      for (const [i, reply] of replies.entries()) if (!(reply instanceof Error)) done(left[i]!, reply);
      const errors = replies.filter(reply => reply instanceof Error);
      if (errors.length === 0) return;
      const final = errors.find(error => !isRetryable(error)) ?? (tries === MAX_TRIES && errors[0]);
      if (final) throw new Failure(1, `${this.#endpoint} replied ${final.message}`).causedBy(final);
      left = left.filter((_, i) => replies[i] instanceof Error);
      await wait(RETRY_MS);
    }
  }
}

function isRetryable(error: Error): boolean {
  return error instanceof RetryableError || transientKindOf(error) === 'unavailable';
}
