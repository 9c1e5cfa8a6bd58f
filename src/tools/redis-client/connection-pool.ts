import { Failure } from '../../io/process/failure.ts';
import type { SendRequests } from '../restore/restore-step.ts';
import { type Connection, firstErrorIn, type Request } from './resp-client.ts';
import { READ_CLOCK, type WriteDeadlines } from './write-deadlines.ts';

const MAX_CONNECTIONS = 64;

/** @param name the server's, for messages. */
export function requestsOver(connection: Connection, name: string): SendRequests {
  return requests =>
    connection.send(requests).catch((error: Error) => {
      throw new Failure(1, `${name} stopped responding: ${error.message}`).causedBy(error);
    });
}

/** Connections to one node, which are opened on demand. Transactions after `WATCH` cannot be pipelined on one. */
export class ConnectionPool {
  readonly #name: string;
  readonly #connect: () => Connection;
  readonly #login: readonly Request[];
  readonly #deadlines: WriteDeadlines | undefined;
  readonly #open: { connection: Connection; db?: number }[] = [];
  #isClosed = false;

  /** @param name the node's, for messages. */
  constructor(name: string, connect: () => Connection, login: readonly Request[] = [], deadlines?: WriteDeadlines) {
    this.#deadlines = deadlines;
    this.#name = name;
    this.#connect = connect;
    this.#login = login;
  }

  /** Processes the items concurrently, each with a connection to itself. Calls must not overlap. @throws Failure */
  async forEach<T>(
    db: number,
    items: readonly T[],
    process: (item: T, send: SendRequests) => Promise<void>,
  ): Promise<void> {
    const queue = items.values();
    const work = async (index: number): Promise<void> => {
      const send = await this.#select(index, db);
      for (const item of queue) await process(item, send);
    };
    await Promise.all(Array.from({ length: Math.min(MAX_CONNECTIONS, items.length) }, (_, index) => work(index)));
  }

  async #select(index: number, db: number): Promise<SendRequests> {
    const name = this.#name;
    if (this.#isClosed) throw new Failure(1, `the connections to ${name} are closed`);
    this.#open[index] ??= { connection: this.#connect() };
    const open = this.#open[index];
    const send = requestsOver(open.connection, name);
    if (open.db === db) return send;
    const select = ['SELECT', String(db)];
    const deadlines = open.db === undefined ? this.#deadlines : undefined;
    const setup = open.db === undefined ? [...this.#login, select] : [select];
    const replies = await send(deadlines ? [...setup, READ_CLOCK] : setup);
    const error = firstErrorIn(replies.slice(0, setup.length));
    if (error !== undefined) throw new Failure(1, `${name} replied ${error.message}`).causedBy(error);
    if (deadlines) open.connection = deadlines.guard(open.connection, replies.at(-1)!);
    open.db = db;
    return requestsOver(open.connection, name);
  }

  close(): void {
    this.#isClosed = true;
    for (const { connection } of this.#open) connection.close();
  }
}
