// The replica's side of Redis's replication handshake.

import type { Socket } from 'node:net';
import { encodeRequest } from '../../protocol/resp/request-encoder.ts';

/** While Redis generates the RDB file, it sends an empty line every second. Afterwards it sends `PING` every 10 s. */
const IDLE_TIMEOUT_MS = 60_000;
const MAX_LINE_BYTES = 64 << 10;

/** Valkey sends only the value types that a replica of this version can load. */
const VALKEY_VERSION = '9.0.0';

type Args = readonly (string | Uint8Array)[];

/** The Redis server rejected the login. */
export class RefusedError extends Error {
  override readonly name: string = 'RefusedError';
}

/** The Redis server timed out or disconnected. */
export class DisconnectedError extends RefusedError {
  override readonly name = 'DisconnectedError';
}

/** The full sync that Redis sends to a new replica. */
export interface ReplicaStream {
  /** An RDB file. Throws a `DisconnectedError` if the transfer is incomplete. */
  readonly chunks: AsyncIterable<Buffer>;
  /** The file's size; undefined for a diskless transfer. */
  readonly byteLength: number | undefined;
}

/** A point in a server's replication stream. */
export interface ReplicationPosition {
  readonly replicationId: string;
  /** The number of bytes before it. */
  readonly offset: number;
}

export interface Refusal {
  /** The server's error reply. */
  readonly refusal: string;
}

export type SyncReply =
  | Refusal
  /** The stream follows the snapshot, from this position. */
  | {
      readonly snapshot: ReplicaStream;
      readonly continuation: AsyncIterable<Buffer>;
      readonly position: ReplicationPosition;
    }
  /** The stream continues at the requested offset. Its ID changes with a failover. */
  | { readonly continuation: AsyncIterable<Buffer>; readonly replicationId: string };

/**
 * Requests an RDB file without the stream, as `redis-cli --rdb` does. A user may have permission for only one of
 * `PSYNC` and `SYNC`.
 *
 * @param login commands to send first.
 * @throws the socket error, or a RefusedError if the server does not respond or rejects a `login` command.
 */
export async function requestRdb(socket: Socket, login: readonly Args[]): Promise<ReplicaStream | Refusal> {
  const handshake = await Handshake.begin(socket, login);
  // Older servers ignore this option: they send the same file, followed by the replication stream.
  await handshake.send(['REPLCONF', 'rdb-only', '1']);
  let reply = await handshake.send(['SYNC']);
  // A server may close the connection after its refusal.
  const second = reply.startsWith('$') ? '' : await handshake.send(['PSYNC', '?', '-1']).catch(() => '');
  if (second.startsWith('+FULLRESYNC')) reply = await handshake.nextLine();
  if (!reply.startsWith('$')) return { refusal: reply.slice(1) };
  return handshake.snapshotAfter(reply);
}

/**
 * Attaches as a replica with `PSYNC`.
 *
 * @param from where to continue; undefined for a full sync.
 * @throws as `requestRdb`.
 */
export async function requestSync(
  socket: Socket,
  login: readonly Args[],
  from: ReplicationPosition | undefined,
): Promise<SyncReply> {
  const handshake = await Handshake.begin(socket, login);
  const reply = await handshake.send(['PSYNC', from?.replicationId ?? '?', from ? String(from.offset + 1) : '-1']);
  const [word, replicationId, offset] = reply.split(' ');
  if (word === '+CONTINUE' && from !== undefined)
    return { continuation: handshake.rest(), replicationId: replicationId ?? from.replicationId };
  if (word !== '+FULLRESYNC' || !/^\d+$/.test(offset ?? '')) return { refusal: reply.slice(1) };
  const header = await handshake.nextLine();
  if (!header.startsWith('$')) return { refusal: header.slice(1) };
  const position = { replicationId: replicationId!, offset: Number(offset) };
  return { snapshot: handshake.snapshotAfter(header), continuation: handshake.rest(), position };
}

/** Exchanges commands and one-line replies, and then reads whatever follows. */
class Handshake {
  readonly #socket: Socket;
  readonly #chunks: AsyncIterator<Buffer>;
  #left: Buffer = Buffer.alloc(0);

  private constructor(socket: Socket) {
    this.#socket = socket;
    this.#chunks = socket[Symbol.asyncIterator]();
  }

  static async begin(socket: Socket, login: readonly Args[]): Promise<Handshake> {
    const handshake = new Handshake(socket);
    for (const args of login) {
      const reply = await handshake.send(args);
      if (reply.startsWith('-')) throw new RefusedError(reply.slice(1));
    }
    // A server rejects the options that it does not know.
    await handshake.send(['REPLCONF', 'capa', 'eof', 'capa', 'psync2']);
    await handshake.send(['REPLCONF', 'version', VALKEY_VERSION]);
    return handshake;
  }

  send(args: Args): Promise<string> {
    this.#socket.write(encodeRequest(args));
    return this.nextLine();
  }

  /** The next non-empty line, without its line break. */
  async nextLine(): Promise<string> {
    for (;;) {
      const end = this.#left.indexOf('\n');
      if (end >= 0) {
        const line = this.#left.toString('latin1', 0, end).trimEnd();
        this.#left = this.#left.subarray(end + 1);
        if (line !== '') return line;
      } else {
        if (this.#left.length > MAX_LINE_BYTES) throw new RefusedError('it does not speak the Redis protocol');
        const chunk = await this.#nextChunk();
        if (chunk === undefined) throw new DisconnectedError('the connection was closed');
        this.#left = Buffer.concat([this.#left, chunk]);
      }
    }
  }

  /** @param header `$` and the length, or `$EOF:` and the delimiter. */
  snapshotAfter(header: string): ReplicaStream {
    if (header.startsWith('$EOF:'))
      return { chunks: this.#until(Buffer.from(header.slice('$EOF:'.length), 'latin1')), byteLength: undefined };
    const byteLength = Number(header.slice(1));
    return { chunks: this.#take(byteLength), byteLength };
  }

  async *#take(byteLength: number): AsyncGenerator<Buffer> {
    for (let left = byteLength; left > 0;) {
      if (this.#left.length === 0) this.#left = await this.#nextOfFile();
      const chunk = this.#left.subarray(0, left);
      this.#left = this.#left.subarray(chunk.length);
      left -= chunk.length;
      yield chunk;
    }
  }

  /** Nothing follows the delimiter until the replica acknowledges, so only the last bytes need comparing. */
  async *#until(delimiter: Buffer): AsyncGenerator<Buffer> {
    for (;;) {
      const end = Math.max(0, this.#left.length - delimiter.length);
      const [chunk, tail] = [this.#left.subarray(0, end), this.#left.subarray(end)];
      const isLast = tail.equals(delimiter);
      this.#left = Buffer.alloc(0);
      yield chunk;
      if (isLast) return;
      this.#left = Buffer.concat([tail, await this.#nextOfFile()]);
    }
  }

  async #nextOfFile(): Promise<Buffer> {
    const chunk = await this.#nextChunk();
    if (chunk === undefined) throw new DisconnectedError('the connection was closed before the end of the RDB file');
    return chunk;
  }

  async *rest(): AsyncGenerator<Buffer> {
    for (let chunk: Buffer | undefined = this.#left; chunk !== undefined; chunk = await this.#nextChunk()) yield chunk;
  }

  /** Has its own timeout, because the acknowledgements that a replica writes would reset the socket's. */
  async #nextChunk(): Promise<Buffer | undefined> {
    const giveUp = () =>
      this.#socket.destroy(new DisconnectedError(`it has sent nothing for ${IDLE_TIMEOUT_MS / 1_000} s`));
    const timer = setTimeout(giveUp, IDLE_TIMEOUT_MS);
    try {
      return (await this.#chunks.next()).value;
    } finally {
      clearTimeout(timer);
    }
  }
}
