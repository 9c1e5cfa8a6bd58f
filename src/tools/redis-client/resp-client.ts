import { Socket } from 'node:net';
import RedisParser from 'redis-parser';
import { milliseconds } from '../../lib/milliseconds.ts';
import { encodeRequest } from '../../protocol/resp/request-encoder.ts';
import { authRequests, connectTo, type Endpoint } from './endpoint.ts';

/** The default timeout of a call. */
export const TIMEOUT_MS = 60_000;
/** Longer than any keyword or number. */
const MAX_WORD_BYTES = 64;

/** A RESP2 reply. An error reply is an `Error`. */
export type Reply<Text = string> = Text | number | null | Error | readonly Reply<Text>[];

export type Request = readonly (string | Uint8Array)[];

/** Runs pipelined requests. Wait for the replies before the next call of `send`. */
export interface Connection<Text = string> {
  send(requests: readonly Request[], timeoutMs?: number): Promise<readonly Reply<Text>[]>;
  close(): void;
}

/** The requests in flight, and their replies so far. */
interface PendingRequests<Text> {
  readonly count: number;
  readonly replies: Reply<Text>[];
  resolve(replies: readonly Reply<Text>[]): void;
  reject(error: Error): void;
  readonly deadline: NodeJS.Timeout;
}

/** A connection to a node or Redis server. The requests of one call are pipelined. */
export class RespConnection<Text extends string | Buffer = string> implements Connection<Text> {
  readonly #socket: Socket;
  #pending: PendingRequests<Text> | undefined;
  /** The error that closed the connection. */
  #failure: Error | undefined;

  constructor(to: Endpoint | Socket, returnBuffers = false) {
    this.#socket = to instanceof Socket ? to : connectTo(to);
    const receive = (reply: Reply<Text>) => this.#receive(reply);
    const fail = (error: Error) => this.#fail(error);
    // A server that rejects the connection sends one error, however many requests are pending.
    const closed = () =>
      fail(
        this.#pending?.replies.find(reply => reply instanceof Error) ??
          new Error('the connection was closed before the reply arrived'),
      );
    const parser = new RedisParser({
      returnReply: receive,
      returnError: receive,
      returnFatalError: fail,
      returnBuffers,
    });
    this.#socket.on('data', (chunk: Buffer) => parser.execute(chunk));
    this.#socket.on('error', fail);
    this.#socket.on('close', closed);
  }

  /** A connection that returns bulk strings as buffers. */
  static ofBytes(socket: Socket): RespConnection<Buffer> {
    return new RespConnection<Buffer>(socket, true);
  }

  /**
   * Sends requests and returns one reply for each. Wait for the replies before the next call.
   *
   * @throws the socket's error, or an Error that says what is wrong with the reply.
   */
  send(requests: readonly Request[], timeoutMs = TIMEOUT_MS): Promise<readonly Reply<Text>[]> {
    return new Promise((resolve, reject) => {
      if (this.#failure !== undefined) return reject(this.#failure);
      const deadline = setTimeout(() => this.#fail(new Error(`no reply within ${milliseconds(timeoutMs)}`)), timeoutMs);
      this.#pending = { count: requests.length, replies: [], resolve, reject, deadline };
      this.#socket.write(Buffer.concat(requests.map(request => encodeRequest(request))));
    });
  }

  close(): void {
    this.#socket.destroy();
  }

  #receive(reply: Reply<Text>): void {
    const pending = this.#pending;
    if (pending === undefined)
      return this.#fail(reply instanceof Error ? reply : new Error('an unexpected reply arrived'));
    if (pending.replies.push(reply) === pending.count) this.#takePending()!.resolve(pending.replies);
  }

  #fail(error: Error): void {
    this.#failure ??= error;
    this.#socket.destroy();
    this.#takePending()?.reject(error);
  }

  #takePending(): PendingRequests<Text> | undefined {
    const pending = this.#pending;
    this.#pending = undefined;
    clearTimeout(pending?.deadline);
    return pending;
  }
}

/**
 * Sends requests on a new connection and returns one reply for each, in order.
 *
 * @throws the socket's error, or an Error that says what is wrong with the reply.
 */
export async function sendRequests(
  address: Endpoint,
  requests: readonly Request[],
  timeoutMs?: number,
): Promise<readonly Reply[]> {
  const connection = new RespConnection(address);
  try {
    return await connection.send(requests, timeoutMs);
  } finally {
    connection.close();
  }
}

/** Logs in on a new connection and runs one request. @throws an Error for an error reply, or if there is none. */
export async function callNode(address: Endpoint, request: Request, timeoutMs = 5_000): Promise<Reply> {
  return throwOnError(await sendRequests(address, [...authRequests(address), request], timeoutMs)).at(-1)!;
}

/** A command's name, a keyword or a number, in upper case. Empty if the argument is missing, or too long for one. */
export function wordOf(argument: Request[number] | undefined): string {
  if (argument === undefined || argument.length > MAX_WORD_BYTES) return '';
  return Buffer.from(argument).toString('latin1').toUpperCase();
}

/** The text of an error reply, without the user data that the one for an unknown command quotes. */
export function withoutArguments(error: string): string {
  return error.replace(/, with args beginning with.*/s, '');
}

export function firstErrorIn(replies: readonly Reply<unknown>[]): Error | undefined {
  return replies.find(reply => reply instanceof Error);
}

/** The replies, if none is an error. @throws the first error */
export function throwOnError<Text>(replies: readonly Reply<Text>[]): readonly Reply<Text>[] {
  const error = firstErrorIn(replies);
  if (error !== undefined) throw error;
  return replies;
}

/** Decodes the bulk strings of a reply as UTF-8. */
export function textOf(reply: Reply<Buffer>): Reply {
  if (Array.isArray(reply)) return reply.map(textOf);
  return (reply instanceof Buffer ? reply.toString() : reply) as Reply;
}

/** @param map a flat list of names and values. */
export function fieldOf(map: Reply, name: string): Reply | undefined {
  const list = map as readonly Reply[];
  const index = list.findIndex((each, i) => i % 2 === 0 && each === name);
  return index < 0 ? undefined : list[index + 1];
}

/** A Redis URL as for `redis-cli -u`: `redis://[[user:]password@]host[:port][/database]`, or `rediss://` for TLS. */
export interface RedisUrl {
  readonly address: Endpoint;
  /** Undefined if the URL names none. */
  readonly db: number | undefined;
  /** The commands that authenticate a new connection. */
  readonly login: readonly Request[];
}
