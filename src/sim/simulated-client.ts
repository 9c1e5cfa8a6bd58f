import RedisParser from 'redis-parser';
import type { ServerConnection } from './world/server-connection.ts';
import type { SimProcess } from './world/sim-process.ts';

/** A reply of the Redis protocol. Bulk strings are strings, nil is null. */
export type SimulatedReply = string | number | null | readonly SimulatedReply[];

/** What a client needs from its cluster. */
export interface ClientHost {
  /** The node's current process; undefined while the node is down. */
  processOf(node: string): SimProcess | undefined;
  /** Advances time until the condition holds. @returns false if it does not within `boundMs`. */
  passUntil(holds: () => boolean, boundMs: number): boolean;
}

/** The command timeout in virtual milliseconds. A healthy node replies sooner, if only with an error. */
const REPLY_TIMEOUT_MS = 10_000;

/** A client of one node in one keyspace. It connects at its first command, and again after the node was down. */
export class SimulatedClient {
  readonly #node: string;
  readonly #db: number;
  readonly #host: ClientHost;
  #link: Link | undefined;

  constructor(node: string, db: number, host: ClientHost) {
    this.#node = node;
    this.#db = db;
    this.#host = host;
  }

  /**
   * Runs a command, and advances time until its reply arrives.
   *
   * @throws an Error with the text of an error reply, or if the node is down or does not reply.
   */
  call(...args: readonly (string | number)[]): SimulatedReply {
    const process = this.#host.processOf(this.#node);
    if (process === undefined) throw new Error(`${this.#node} is down`);
    if (this.#link?.process !== process) this.#connect(process);
    return this.#send(this.#link!, args.map(String));
  }

  #connect(process: SimProcess): void {
    const link = connect(process);
    try {
      if (this.#db !== 0) this.#send(link, ['SELECT', String(this.#db)]);
    } catch (error) {
      disconnect(link);
      throw error;
    }
    this.#link = link;
  }

  #send(link: Link, args: readonly string[]): SimulatedReply {
    const { process, replies } = link;
    process.enter(() => link.connection?.request(args.map(arg => Buffer.from(arg))));
    const hasReply = (): boolean => replies.length > 0 || !process.running;
    this.#host.passUntil(hasReply, REPLY_TIMEOUT_MS);
    const reply = replies.shift();
    if (reply instanceof Error) throw reply;
    if (reply !== undefined) return reply;
    // A late reply must not be mistaken for the next command's.
    this.#link = undefined;
    disconnect(link);
    if (!process.running) throw new Error(`${this.#node} went down`);
    throw new Error(`${this.#node} did not answer in ${REPLY_TIMEOUT_MS} virtual ms`);
  }
}

/** A connection to one process, with the replies received. */
interface Link {
  readonly process: SimProcess;
  readonly replies: (SimulatedReply | Error)[];
  /** Undefined until the process accepts the connection (a paused one does so later), and after it closes. */
  connection: ServerConnection | undefined;
}

/** Pipelines commands on a connection of their own, without advancing time. It closes after the last reply. */
export function sendCommands(
  process: SimProcess,
  commands: readonly (readonly string[])[],
  onError?: (error: Error) => void,
): void {
  const link = connect(process, reply => {
    if (reply instanceof Error) onError?.(reply);
    if (link.replies.length === commands.length) disconnect(link);
  });
  for (const args of commands) process.enter(() => link.connection?.request(args.map(arg => Buffer.from(arg))));
}

/** @param onReply called after each reply has been added to `replies`. */
export function connect(process: SimProcess, onReply?: (reply: SimulatedReply | Error) => void): Link {
  const replies: (SimulatedReply | Error)[] = [];
  const receive = (reply: SimulatedReply | Error): void => {
    replies.push(reply);
    onReply?.(reply);
  };
  const parser = new RedisParser({
    returnReply: reply => receive(reply as SimulatedReply),
    returnError: receive,
  });
  const link: Link = { process, replies, connection: undefined };
  process.enter(() => {
    link.connection = process.accept('client:1', bytes => parser.execute(bytes));
  });
  return link;
}

export function disconnect(link: Link): void {
  const { process } = link;
  process.enter(() => {
    if (link.connection !== undefined) process.disconnect(link.connection);
    link.connection = undefined;
  });
}
