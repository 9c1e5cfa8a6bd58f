import { setTimeout as wait } from 'node:timers/promises';
import { formatAddress } from '../../config/address.ts';
import { authRequests, connectTo, type Endpoint } from '../endpoint.ts';
import { Failure } from '../failure.ts';
import { otherNodes } from '../node-list.ts';
import { type Reply, type Request, RespConnection, throwOnError } from '../resp-client.ts';

const LOGIN_TIMEOUT_MS = 5_000;
const TIMEOUT_MS = 60_000;
const RETRY_MS = 250;

/** Errors of a cluster without a leader, or of a node that is starting or stopping. */
const TRANSIENT = /^(?:UNAVAILABLE|INDETERMINATE|CLUSTERDOWN|LOADING) /;

/** A connection to a cluster, which moves to another node if its own fails. */
export class ClusterConnection {
  readonly #password: string;
  readonly #db: number;
  readonly #log: (text: string) => void;
  /** The first one is in use. */
  readonly #nodes: Endpoint[];
  #connection: RespConnection<Buffer> | undefined;
  #isClosed = false;
  /** Whether the last attempt failed. */
  isDown = false;

  /** @param db selected on each new connection. */
  constructor(address: Endpoint, password: string, db: number, log: (text: string) => void) {
    this.#nodes = [address];
    this.#password = password;
    this.#db = db;
    this.#log = log;
  }

  /** Learns the addresses that the other nodes announce. Without permission for that, only the given node is used. */
  async discoverNodes(): Promise<void> {
    this.#nodes.push(...(await otherNodes(this.#nodes[0]!, this.#password)));
  }

  /**
   * Sends the requests once.
   *
   * @returns undefined after a lost connection or a transient error. Any of the requests may then have run, or may
   * still run. The next call uses a new connection.
   * @throws Failure after `close`.
   */
  async attempt(requests: readonly Request[]): Promise<readonly Reply<Buffer>[] | undefined> {
    if (this.#isClosed) throw new Failure(1, 'the import was stopped');
    try {
      const replies = await (this.#connection ?? (await this.#connect())).send(requests, TIMEOUT_MS);
      const transient = replies.find(reply => reply instanceof Error && TRANSIENT.test(reply.message));
      if (transient !== undefined) throw transient;
      if (this.isDown) this.#log(`continuing through ${formatAddress(this.#nodes[0]!)}`);
      this.isDown = false;
      return replies;
    } catch (error) {
      const node = this.#nodes.shift()!;
      this.#nodes.push(node);
      if (!this.isDown && !this.#isClosed)
        this.#log(`${formatAddress(node)} has failed (${(error as Error).message}), retrying`);
      this.isDown = true;
      this.#connection?.close();
      this.#connection = undefined;
      await wait(RETRY_MS);
      return undefined;
    }
  }

  /** Repeats idempotent requests until they have run. @throws Failure for any other error reply. */
  async repeat(requests: readonly Request[]): Promise<readonly Reply<Buffer>[]> {
    for (;;) {
      const replies = await this.attempt(requests);
      const error = replies?.find(reply => reply instanceof Error);
      if (error !== undefined) throw new Failure(1, `the cluster replied ${error.message}`);
      if (replies !== undefined) return replies;
    }
  }

  /** Like `repeat`, in another database. */
  async repeatIn(db: number, requests: readonly Request[]): Promise<readonly Reply<Buffer>[]> {
    return (await this.repeat([['SELECT', String(db)], ...requests, ['SELECT', String(this.#db)]])).slice(1, -1);
  }

  async #connect(): Promise<RespConnection<Buffer>> {
    const [node] = this.#nodes as [Endpoint];
    this.#connection = RespConnection.ofBytes(connectTo(node).setNoDelay(true));
    // Behind NAT, an announced address may belong to another server, such as the source.
    const login = [...authRequests(node, this.#password), ['COTERIE', 'KEYSPACES'], ['SELECT', String(this.#db)]];
    throwOnError(await this.#connection.send(login, LOGIN_TIMEOUT_MS));
    return this.#connection;
  }

  close(): void {
    this.#isClosed = true;
    this.#connection?.close();
  }
}
