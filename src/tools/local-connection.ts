import RedisParser from 'redis-parser';
import type { LoaderSession } from '../io/loader-session.ts';
import type { RunningNode } from '../io/startup/run-node.ts';
import { PER_SLICE } from '../lib/time-slices.ts';
import type { Connection, Reply, Request } from './redis-client/resp-client.ts';
import { ConnectionClosed } from './redis-client/transient-errors.ts';

interface Pending<Text> {
  readonly requests: readonly Request[];
  /** The number of requests that the session has accepted. */
  started: number;
  readonly replies: Reply<Text>[];
  readonly result: PromiseWithResolvers<readonly Reply<Text>[]>;
}

/**
 * A connection to the node in this process, without a socket. It has all permissions, and works while clients get
 * `LOADING`. It needs no timeout, because the node replies to every command within its own.
 */
export class LocalConnection<Text extends string | Buffer> implements Connection<Text> {
  readonly #session: LoaderSession;
  readonly #parser: RedisParser;
  #pending: Pending<Text> | undefined;
  #isScheduled = false;
  #isClosed = false;

  private constructor(node: RunningNode, returnBuffers: boolean, signal: AbortSignal | undefined) {
    const receive = (reply: Reply<Text>) => void this.#pending?.replies.push(reply);
    this.#parser = new RedisParser({ returnReply: receive, returnError: receive, returnBuffers });
    this.#session = node.openLoaderSession(() => this.#schedule());
    if (signal?.aborted) this.close();
    signal?.addEventListener('abort', () => this.close());
  }

  static ofText(node: RunningNode, signal?: AbortSignal): LocalConnection<string> {
    return new LocalConnection(node, false, signal);
  }

  static ofBytes(node: RunningNode, signal?: AbortSignal): LocalConnection<Buffer> {
    return new LocalConnection(node, true, signal);
  }

  /** @throws ConnectionClosed */
  send(requests: readonly Request[]): Promise<readonly Reply<Text>[]> {
    const result = Promise.withResolvers<readonly Reply<Text>[]>();
    this.#pending = { requests, started: 0, replies: [], result };
    this.#schedule();
    return result.promise;
  }

  close(): void {
    if (!this.#isClosed) this.#session.close();
    this.#isClosed = true;
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(() => {
      this.#isScheduled = false;
      if (this.#pending !== undefined) this.#advance(this.#pending);
    });
  }

  #advance(pending: Pending<Text>): void {
    const { session } = this.#session;
    if (this.#isClosed || session.connection.isClosed || session.connection.isClosing) {
      this.#pending = undefined;
      return pending.result.reject(new ConnectionClosed(1, 'the connection to the node was closed'));
    }
    session.resume();
    const end = Math.min(pending.requests.length, pending.started + PER_SLICE.commands);
    while (pending.started < end && session.execute(pending.requests[pending.started]!.map(toBuffer)))
      pending.started++;
    session.endPipeline();
    // The session reuses its buffers, so the parser gets a copy.
    const output = session.output.takeCopy();
    if (output.length > 0) this.#parser.execute(output);
    if (pending.replies.length === pending.requests.length) {
      this.#pending = undefined;
      pending.result.resolve(pending.replies);
    } else if (pending.started === end && end < pending.requests.length) this.#schedule();
  }
}

function toBuffer(arg: string | Uint8Array): Buffer {
  return typeof arg === 'string' ? Buffer.from(arg) : Buffer.from(arg.buffer, arg.byteOffset, arg.byteLength);
}
