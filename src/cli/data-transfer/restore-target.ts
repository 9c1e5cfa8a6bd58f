import { setTimeout as wait } from 'node:timers/promises';
import { formatAddress } from '../../config/address.ts';
import { authRequests, type Endpoint } from '../endpoint.ts';
import { Failure } from '../failure.ts';
import { keyspacesIn, type ListedKeyspace } from '../keyspace-list.ts';
import { noResponse } from '../node-list.ts';
import {
  type Connection,
  firstErrorIn,
  type Reply,
  type Request,
  RespConnection,
  throwOnError,
} from '../resp-client.ts';
import { errorCodeOf, transientKindOf } from '../transient-errors.ts';
import { FencedWriter, fenceDatabase } from './fenced-writer.ts';
import { commandsOf, type SendRequests, type Step } from './restore-step.ts';

const TIMEOUT_MS = 60_000;
/** The limits on steps and bytes in one batch. A larger step is sent alone. */
const MAX_BATCH = 500;
const MAX_BATCH_BYTES = 1 << 20;
/** Retries continue for 15 s. */
const RETRY_MS = 250;
const MAX_TRIES = 60;

/** Qualifies a report on a keyspace that evicts: it acknowledges every write, whether or not the keys fit. */
export const EXCEPT_EVICTED = 'except what it has evicted (see evicted_keys in INFO)';

/** Sends a batch. @param db the selected database. @returns the outcome of each step. @throws Failure */
export type StepSender = (steps: readonly Step[], db: number) => Promise<readonly Reply[]>;

/** Sets keys in a running cluster through one of its nodes. One batch is in flight while the next one is filled. */
export class RestoreTarget {
  readonly #endpoint: string;
  readonly #sendSteps: StepSender;
  readonly close: () => void;
  /** By database number. */
  readonly keyspaces: ReadonlyMap<number, ListedKeyspace>;
  /** The number of acknowledged keys, by keyspace. */
  readonly restored = new Map<number, number>();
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
    const send: StepSender = steps => sendPipelined(requestsOver(connection, name), steps);
    return new RestoreTarget(name, keyspaces, send, () => connection.close());
  }

  /** Like `on`, for a node. Its strong keyspaces may have elections meanwhile. */
  static #onNode(connection: Connection, name: string, keyspaces: ReadonlyMap<number, ListedKeyspace>): RestoreTarget {
    const sendRequests = requestsOver(connection, name);
    const senders = new Map<string, StepSender>();
    const send: StepSender = async (steps, db) => {
      const keyspace = keyspaces.get(db)!;
      if (!keyspace.isStrong || steps[0]!.requests[0]![0] === 'SELECT') return sendPipelined(sendRequests, steps);
      const sender =
        senders.get(keyspace.name) ?? fencedSender(sendRequests, await fenceDatabase(sendRequests, keyspaces, db));
      senders.set(keyspace.name, sender);
      return sender(steps, db);
    };
    return new RestoreTarget(name, keyspaces, send, () => connection.close());
  }

  /** @throws Failure */
  static async open(address: Endpoint, password: string): Promise<RestoreTarget> {
    const connection = new RespConnection(address);
    const login = authRequests(address, password);
    try {
      const replies = await connection.send([...login, ['COTERIE', 'KEYSPACES']], TIMEOUT_MS);

      return RestoreTarget.#onNode(connection, formatAddress(address), keyspacesIn(throwOnError(replies).at(-1)!));
    } catch (error) {
      connection.close();
      return noResponse(address, error as Error);
    }
  }

  /** Like `open`, over a connection that needs no authentication. */
  static async over(connection: Connection, name: string): Promise<RestoreTarget> {
    const [list] = throwOnError(await connection.send([['COTERIE', 'KEYSPACES']], TIMEOUT_MS));
    return RestoreTarget.#onNode(connection, name, keyspacesIn(list!));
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
      return `keyspace ${db} (${name}): ${keys} keys${evicts ? `, ${EXCEPT_EVICTED}` : ''}`;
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

  /** @param expiryAtMs Unix milliseconds; undefined for a key without expiry. @throws Failure */
  setString(key: Uint8Array, value: Uint8Array, expiryAtMs: number | undefined): Promise<void> {
    const expiry = expiryAtMs === undefined ? [] : ['PXAT', String(expiryAtMs)];
    return this.add({ requests: [['SET', key, value, ...expiry]], completesKey: true });
  }

  /**
   * Adds a step to the open batch. Only the rejected steps of a batch are retried, so steps may be reordered.
   *
   * @throws Failure of this batch or an earlier one
   */
  async add(step: Step): Promise<void> {
    let bytes = 0;
    for (const request of step.requests) for (const arg of request) bytes += arg.length;
    if (bytes >= MAX_BATCH_BYTES) await this.#send();
    this.#batch.push(step);
    this.#batchBytes += bytes;
    if (this.#batch.length >= MAX_BATCH || this.#batchBytes >= MAX_BATCH_BYTES) await this.#send();
  }

  /** Adds a step that runs after all earlier ones have succeeded, and before all later ones. @throws Failure */
  async addInOrder(step: Step): Promise<void> {
    await this.#send();
    await this.add(step);
    await this.#send();
  }

  /** Runs an idempotent request after all earlier ones have succeeded. @throws Failure */
  async request(request: Request): Promise<Reply> {
    await this.finish();
    let result: Reply = null;
    await this.#runAll([{ requests: [request], completesKey: false, isQuery: true }], (_, reply) => {
      result = reply;
    });
    return result;
  }

  /** Resolves when the cluster has acknowledged all steps. @throws Failure */
  async finish(): Promise<void> {
    await this.#send();
    await this.#settle();
  }

  async #send(): Promise<void> {
    await this.#settle();
    const batch = this.#batch;
    this.#batch = [];
    this.#batchBytes = 0;
    if (batch.length === 0) return;
    this.#inFlight = this.#runAll(batch, ({ completesKey }) => {
      if (completesKey) this.restored.set(this.#db, this.restored.get(this.#db)! + 1);
    }).catch(error => {
      this.#failure = error;
    });
  }

  async #settle(): Promise<void> {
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

function requestsOver(connection: Connection, name: string): SendRequests {
  return requests =>
    connection.send(requests, TIMEOUT_MS).catch((error: Error) => {
      throw new Failure(1, `${name} stopped responding: ${error.message}`).causedBy(error);
    });
}

/** An outcome after which the same steps can safely be sent again, although its code does not say so. */
class RetryableError extends Error {
  override readonly name = 'RetryableError';
}

function isRetryable(error: Error): boolean {
  return error instanceof RetryableError || transientKindOf(error) === 'unavailable';
}

async function sendPipelined(send: SendRequests, steps: readonly Step[]): Promise<readonly Reply[]> {
  const requests = steps.map(step => step.requests);
  return outcomesOf(requests, await send(requests.flat()));
}

/**
 * Sends batches through a fence if the user may, so that they can be retried after `INDETERMINATE`. A batch that must
 * not run twice leaves its number as a mark, which its retry finds.
 */
function fencedSender(send: SendRequests, fenceDb: number): StepSender {
  const writer = new FencedWriter(send, fenceDb);
  let batches = 0;
  /** The first step of the last batch, by which a retry is recognized. */
  let first: Step | undefined;
  return async (steps, db) => {
    if (!(await writer.isPermitted(db))) return sendPipelined(send, steps);
    if (steps[0] !== first) batches++;
    first = steps[0]!;
    const mark = first.runsOnce ? String(batches) : undefined;
    const commands = steps.map(commandsOf);
    const outcome = await writer.write(db, commands.flat(), { mark, hasRun: stored => stored === mark });
    const forAll = (reply: Reply): readonly Reply[] => steps.map(() => reply);
    if (outcome.kind === 'ran-before') return forAll('OK');
    if (outcome.kind === 'aborted') return forAll(new RetryableError('that a watched key has changed'));
    if (outcome.kind === 'ran') {
      const fenceError = firstErrorIn(outcome.fenceReplies);
      return fenceError === undefined ? outcomesOf(commands, outcome.replies) : forAll(fenceError);
    }
    const { error } = outcome;
    const freesMemory = first.freesMemory && errorCodeOf(error) === 'OOM';
    // The outcome of this does not matter, because the step is retried in full.
    if (freesMemory) await writer.write(db, commands.flat(), { isBare: true });
    return forAll(
      freesMemory || transientKindOf(error) === 'indeterminate' ? new RetryableError(error.message) : error,
    );
  };
}

/** For each step its last reply, or its first error: after an error, `EXEC` only reports that it was aborted. */
function outcomesOf(steps: readonly (readonly Request[])[], replies: readonly Reply[]): readonly Reply[] {
  let end = 0;
  return steps.map(({ length }) => {
    end += length;
    const own = replies.slice(end - length, end);
    return firstErrorIn(own.flat()) ?? own.at(-1)!;
  });
}
