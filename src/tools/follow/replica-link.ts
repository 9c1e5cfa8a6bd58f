import type { Socket } from 'node:net';
import { setTimeout as wait } from 'node:timers/promises';
import { Failure } from '../../io/process/failure.ts';
import { formatAddress } from '../../lib/ports/outbox.ts';
import { encodeRequest } from '../../protocol/resp/request-encoder.ts';
import { DisconnectedError, RefusedError, type ReplicationPosition, requestSync } from '../rdb/replica-stream.ts';
import { Spool, SpoolError } from '../rdb/spool.ts';
import { connectTo } from '../redis-client/endpoint.ts';
import { type RedisUrl, type Reply, type Request, sendRequests } from '../redis-client/resp-client.ts';

const ACK_MS = 1_000;
const FIRST_RETRY_MS = 50;
const MAX_RETRY_MS = 2_000;
const PROBE_TIMEOUT_MS = 5_000;

/** Reading pauses while this much of the stream is unapplied. The source then buffers, and eventually disconnects. */
const MAX_SPOOLED_BYTES = 16 * 2 ** 30;

/** The link does not reconnect while it holds this many histories, which bounds the disk space of their spools. */
const MAX_HISTORIES = 3;

/** Errors of a server that is starting, busy, full of clients, or a replica that has lost its master. */
const TRANSIENT = /^(?:LOADING|NOMASTERLINK|MASTERDOWN|BUSY|ERR max number of clients|ERR BGSAVE failed)/;

/** One unbroken history of the source. It outlasts lost connections, and ends with the next full sync. */
export interface History {
  /** Undefined if the stream continues from a checkpoint. */
  readonly snapshot: Spool | undefined;
  /** The writes from `startOffset` on. The spool ends with the history. */
  readonly stream: Spool;
  readonly startOffset: number;
  /** A failover of the source changes it. The new one is valid for the earlier offsets too. */
  replicationId: string;
  receivedOffset: number;
  /** The offset up to which the cluster has the data, as acknowledged to the source; undefined during the snapshot. */
  appliedOffset: number | undefined;
}

export interface LinkObserver {
  began(history: History): void;
  log(text: string): void;
}

/**
 * Receives the snapshot and the writes of a Redis server as its replica, and reconnects. It reads at the source's pace
 * into spools, so a slow or unavailable cluster does not overflow the source's output buffer, and a lost connection
 * needs only a short backlog.
 *
 * Received data may be the last copy. So a history is kept until `release`, unless the next one has the same replication
 * ID, which shows that the source has not lost anything.
 */
export class ReplicaLink {
  readonly name: string;
  readonly #source: RedisUrl;
  readonly #spoolDirectory: string;
  readonly #observer: LinkObserver;
  readonly #closing = new AbortController();
  /** The latest history. */
  #history: History | undefined;
  /** The unreleased histories, oldest first. */
  readonly #histories = new Set<History>();
  /** Where the next connection continues; undefined for a full sync. */
  #position: ReplicationPosition | undefined;
  #socket: Socket | undefined;
  #wasAccepted = false;
  /** Why the last probe has failed. */
  #obstacle: string | undefined;
  /** The bytes so far, while a snapshot is being received. */
  snapshotBytes: number | undefined;
  /** Whether the stream of writes is being received. */
  isStreaming = false;

  /** @param from the position of a checkpoint. */
  constructor(source: RedisUrl, from: ReplicationPosition | undefined, spoolDirectory: string, observer: LinkObserver) {
    this.name = formatAddress(source.address);
    this.#source = source;
    this.#position = from;
    this.#spoolDirectory = spoolDirectory;
    this.#observer = observer;
  }

  /** The history to apply next. */
  get oldest(): History | undefined {
    return this.#histories.values().next().value;
  }

  /** Runs until `close`. @throws Failure if the source refuses, or cannot be reached at the start. */
  async run(): Promise<void> {
    const { signal } = this.#closing;
    const timer = setInterval(() => this.acknowledge(), ACK_MS);
    try {
      for (let retryMs = FIRST_RETRY_MS, lastReason = ''; !signal.aborted;) {
        const reason = await this.#connect().catch((error: unknown) => this.#reasonToRetry(error));
        if (this.isStreaming) [retryMs, lastReason] = [FIRST_RETRY_MS, ''];
        this.isStreaming = false;
        this.#socket?.destroy();
        if (signal.aborted) return;
        if (!this.#wasAccepted) throw new Failure(1, `${this.name}: ${reason}`);
        if (reason !== lastReason) this.#observer.log(`no connection to ${this.name} (${reason}), reconnecting`);
        lastReason = reason;
        do await wait(retryMs);
        while (this.#histories.size >= MAX_HISTORIES);
        retryMs = Math.min(2 * retryMs, MAX_RETRY_MS);
      }
    } finally {
      clearInterval(timer);
      this.isStreaming = false;
      this.#socket?.destroy();
      this.#history?.stream.end();
    }
  }

  #reasonToRetry(error: unknown): string {
    if (error instanceof SpoolError) throw new Failure(1, `${error.message}; set TMPDIR to a disk with free space`);
    if (error instanceof DisconnectedError || (error instanceof Error && 'code' in error)) return error.message;
    if (!(error instanceof RefusedError)) throw error;
    if (TRANSIENT.test(error.message)) return error.message;
    throw new Failure(1, `${this.name}: ${error.message}`);
  }

  /** @returns why the connection ended. */
  async #connect(): Promise<string> {
    this.#socket = connectTo(this.#source.address).setNoDelay(true);
    const from = this.#position;
    const reply = await requestSync(this.#socket, this.#source.login, from);
    if ('refusal' in reply) {
      if (TRANSIENT.test(reply.refusal)) return reply.refusal;
      const advice = 'use a user with +psync +replconf +ping, or stop the writers and import without --follow';
      throw new Failure(1, `${this.name} refuses replication (${reply.refusal}): ${advice}`);
    }
    this.#wasAccepted = true;
    if ('snapshot' in reply) {
      // The cluster's data is replaced only once the snapshot is complete: the source may die meanwhile.
      this.#begin(reply.position, await this.#receiveSnapshot(reply.snapshot.chunks));
      await this.#receiveStream(reply.continuation);
    } else {
      if (this.#history === undefined) this.#begin({ ...from!, replicationId: reply.replicationId }, undefined);
      this.#history!.replicationId = reply.replicationId;
      this.#observer.log(`${this.name} continues at offset ${from!.offset}`);
      await this.#receiveStream(reply.continuation);
    }
    return 'the connection was closed';
  }

  async #receiveSnapshot(chunks: AsyncIterable<Buffer>): Promise<Spool> {
    const snapshot = new Spool(this.#spoolDirectory);
    try {
      for await (const chunk of chunks) {
        snapshot.write(chunk);
        this.snapshotBytes = snapshot.byteLength;
      }
      snapshot.end();
      return snapshot;
    } catch (error) {
      snapshot.discard();
      throw error;
    } finally {
      this.snapshotBytes = undefined;
    }
  }

  #begin({ replicationId, offset }: ReplicationPosition, snapshot: Spool | undefined): void {
    if (this.#history?.replicationId === replicationId) this.release(this.#history);
    else this.#history?.stream.end();
    this.#history = {
      snapshot,
      stream: new Spool(this.#spoolDirectory),
      startOffset: offset,
      replicationId,
      receivedOffset: offset,
      appliedOffset: snapshot === undefined ? offset : undefined,
    };
    this.#histories.add(this.#history);
    this.#observer.began(this.#history);
  }

  async #receiveStream(chunks: AsyncIterable<Buffer>): Promise<void> {
    const history = this.#history!;
    this.isStreaming = true;
    // After a diskless transfer, the source waits for an acknowledgement before it sends writes.
    this.acknowledge();
    try {
      for await (const chunk of chunks) {
        history.stream.write(chunk);
        history.receivedOffset += chunk.length;
        while (history.stream.byteLength > MAX_SPOOLED_BYTES) await wait(ACK_MS);
      }
    } finally {
      this.#position = { replicationId: history.replicationId, offset: history.receivedOffset };
    }
  }

  /**
   * Reports the applied offset, so that `WAIT` and `INFO replication` on the source refer to the cluster's data.
   *
   * @param isExact false for one byte less; `Acknowledger` has the reason.
   */
  acknowledge(isExact = false): void {
    if (!this.isStreaming) return;
    const offset = Math.max(0, (this.#history!.appliedOffset ?? 0) - (isExact ? 0 : 1));
    this.#socket!.write(encodeRequest(['REPLCONF', 'ACK', String(offset)]));
  }

  /** Whether the source waits for its replicas in order to shut down. Also true if the user may not run `INFO`. */
  async mayBeShuttingDown(): Promise<boolean> {
    const [info] = await this.#query(['INFO', 'server']);
    return info instanceof Error || /^shutdown_in_milliseconds:/m.test(String(info));
  }

  /** Runs requests on a second connection. @returns no replies if the source does not respond. */
  async #query(...requests: readonly Request[]): Promise<readonly Reply[]> {
    const { address, login } = this.#source;
    return (await sendRequests(address, [...login, ...requests], PROBE_TIMEOUT_MS).catch(() => [])).slice(login.length);
  }

  /**
   * Checks on a second connection that the source responds: a silent stream may also mean a stalled server.
   *
   * @returns the source's offset, or 0 if the user may not run `INFO`; undefined if the source does not respond,
   * or is a replica that has lost its master.
   */
  async probe(): Promise<number | undefined> {
    const [pong, info] = await this.#query(['PING'], ['INFO', 'replication']);
    const obstacle = obstacleToCutOver(pong, info);
    if (obstacle !== undefined && obstacle !== this.#obstacle)
      this.#observer.log(`${this.name} ${obstacle}: wait, or pause and use --finish`);
    this.#obstacle = obstacle;
    return obstacle !== undefined ? undefined : Number(/^master_repl_offset:(\d+)/m.exec(String(info))?.[1] ?? 0);
  }

  close(): void {
    this.#closing.abort();
    this.#socket?.destroy();
    for (const history of this.#histories) this.release(history);
  }

  /** Discards the spools of a history. */
  release(history: History): void {
    history.snapshot?.discard();
    history.stream.discard();
    this.#histories.delete(history);
  }
}

/** Why the replies to `PING` and `INFO replication` do not show that the source's stream is complete. */
function obstacleToCutOver(pong: Reply | undefined, info: Reply | undefined): string | undefined {
  if (pong === undefined) return 'does not respond on a second connection';
  // A Redis that cannot save refuses `PING` along with writes, but serves its replicas.
  if (pong instanceof Error && !/^(?:NOPERM|MISCONF)/.test(pong.message)) return `refuses PING (${pong.message})`;
  return /^master_link_status:down/m.test(String(info)) ? 'has lost its master and may lack writes' : undefined;
}
