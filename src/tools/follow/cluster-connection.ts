import { setTimeout as wait } from 'node:timers/promises';
import { Failure } from '../../io/process/failure.ts';
import { formatAddress } from '../../lib/ports/outbox.ts';
import { authRequests, connectTo, type Endpoint, STANDALONE } from '../redis-client/endpoint.ts';
import { keyspacesIn, type ListedKeyspace } from '../redis-client/keyspace-list.ts';
import { otherNodes } from '../redis-client/node-list.ts';
import {
  type Connection,
  firstErrorIn,
  type Reply,
  type Request,
  RespConnection,
  textOf,
  throwOnError,
} from '../redis-client/resp-client.ts';
import { errorCodeOf, transientKindOf } from '../redis-client/transient-errors.ts';
import { READ_CLOCK, WriteDeadlines } from '../redis-client/write-deadlines.ts';

const LOGIN_TIMEOUT_MS = 5_000;
const RETRY_MS = 250;
const DISCOVERY_MS = 5_000;

/** A batch and its checkpoint are one transaction, whatever their slots. */
const SHARDED =
  'import --follow needs a keyspace with one shard, unless it has --cluster: run coterie reshard --shards 1, repeat this command, and reshard after the cut-over';

/** Why a node that lists this keyspace cannot take the writes of a source; undefined if it can. */
export function obstacleIn({ name, hasDefaultTtl }: ListedKeyspace): string | undefined {
  if (!hasDefaultTtl) return undefined;
  return `keyspace ${name} has a ttl, so keys would expire that the source keeps: remove it until the import has ended`;
}

/** A connection to a cluster, which moves to another node if its own fails. */
export class ClusterConnection {
  readonly db: number;
  readonly #log: (text: string) => void;
  readonly #given: Endpoint;
  /** The first one is in use. */
  #nodes: readonly Endpoint[];
  /** The connection that discovers the nodes for this one. */
  #origin: ClusterConnection | undefined;
  #discovery: NodeJS.Timeout | undefined;
  #connection: Connection<Buffer> | undefined;
  readonly #deadlines = new WriteDeadlines();
  #isClosed = false;
  /** The kinds of failure, by their first word, that have been logged since the last progress. */
  #failures = new Set<string>();
  /** Called when a failed connection is dropped, and with it the keys that it watches. */
  onDisconnect: () => void = () => {};

  /** @param db selected on each new connection. */
  constructor(address: Endpoint, db: number, log: (text: string) => void) {
    this.#given = address;
    this.#nodes = [address];
    this.db = db;
    this.#log = log;
  }

  /** Another connection to the same cluster. A failure of both is logged once. */
  sibling(): ClusterConnection {
    const sibling = new ClusterConnection(this.#given, this.db, this.#log);
    sibling.#origin = this;
    sibling.#failures = this.#failures;
    return sibling;
  }

  /**
   * Learns the addresses that the other nodes announce, and keeps them current until `close`, because an import may
   * outlast all of today's members. Without permission for that, only the given node is used.
   */
  async discoverNodes(intervalMs = DISCOVERY_MS): Promise<void> {
    const others = await otherNodes(this.#nodes[0]!);
    if (this.#isClosed) return;
    if (others.length > 0) {
      const nodes = [this.#nodes[0]!, ...others, this.#given];
      this.#nodes = [...new Map(nodes.map(node => [formatAddress(node), node])).values()];
    }
    this.#discovery = setTimeout(() => void this.discoverNodes(intervalMs), intervalMs).unref();
  }

  /**
   * Sends the requests once.
   *
   * @param isProgress false for a read that precedes a retry. Its success does not show that writes work again.
   * @returns undefined after a lost connection or a transient error. Any of the requests may then have run, or may
   * still run. The next call uses a new connection.
   * @throws Failure after `close`, or if the keyspace is sharded.
   */
  async attempt(requests: readonly Request[], isProgress = true): Promise<readonly Reply<Buffer>[] | undefined> {
    if (this.#isClosed) throw new Failure(1, 'the import was stopped');
    try {
      const replies = await (this.#connection ?? (await this.#connect())).send(requests);
      if (replies.some(reply => errorCodeOf(reply) === 'CROSSSLOT')) throw new Failure(1, SHARDED);
      const transient = replies.find(reply => transientKindOf(reply) !== undefined);
      if (transient !== undefined) throw transient;
      if (isProgress && this.#failures.size > 0) {
        this.#log(`continuing through ${formatAddress(this.#nodes[0]!)}`);
        this.#failures.clear();
      }
      return replies;
    } catch (error) {
      if (error instanceof Failure) throw error;
      const node = this.#nodes[0]!;
      (this.#origin ?? this).#avoid(node);
      const { message } = error as Error;
      const kind = errorCodeOf(error as Error)!;
      if (!this.#failures.has(kind) && !this.#isClosed)
        this.#log(`${formatAddress(node)} has failed (${message}), retrying`);
      this.#failures.add(kind);
      this.#connection?.close();
      this.#connection = undefined;
      this.onDisconnect();
      await wait(RETRY_MS);
      return undefined;
    }
  }

  /** Repeats idempotent requests until no reply is a transient error. @throws Failure after `close`. */
  async send(requests: readonly Request[], isProgress = true): Promise<readonly Reply<Buffer>[]> {
    for (;;) {
      const replies = await this.attempt(requests, isProgress);
      if (replies !== undefined) return replies;
    }
  }

  /** Like `send`. @throws Failure for any other error reply. */
  async repeat(requests: readonly Request[], isProgress = true): Promise<readonly Reply<Buffer>[]> {
    const replies = await this.send(requests, isProgress);
    const error = firstErrorIn(replies);
    if (error !== undefined) throw new Failure(1, `the cluster replied ${error.message}`);
    return replies;
  }

  /** Like `repeat`, in another database. */
  async repeatIn(db: number, requests: readonly Request[]): Promise<readonly Reply<Buffer>[]> {
    return (await this.repeat([['SELECT', String(db)], ...requests, ['SELECT', String(this.db)]])).slice(1, -1);
  }

  /** Moves on to the next node, unless a sibling has done so already. */
  #avoid(node: Endpoint): void {
    if (formatAddress(this.#nodes[0]!) === formatAddress(node)) this.#nodes = [...this.#nodes.slice(1), node];
  }

  async #connect(): Promise<Connection<Buffer>> {
    this.#nodes = (this.#origin ?? this).#nodes;
    const [node] = this.#nodes as [Endpoint];
    this.#connection = RespConnection.ofBytes(connectTo(node).setNoDelay(true));
    // Behind NAT, an announced address may belong to another server, such as the source.
    const login = [...authRequests(node), ['COTERIE', 'KEYSPACES'], ['SELECT', String(this.db)]];
    const replies = await this.#connection.send([...login, STANDALONE, READ_CLOCK], LOGIN_TIMEOUT_MS);
    const keyspaces = throwOnError(replies.slice(0, -2)).at(-2)!;
    const obstacle = obstacleIn(keyspacesIn(textOf(keyspaces)).get(this.db)!);
    if (obstacle !== undefined) throw new Error(obstacle);
    this.#connection = this.#deadlines.guard(this.#connection, replies.at(-1)!);
    return this.#connection;
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#discovery);
    this.#connection?.close();
  }
}
