import type { RdbRequest } from '../../commands/ports/saves.ts';
import type { Database } from '../../engine/database.ts';
import { CopyError } from '../../engine-host/keyspace-copy.ts';
import type { Clock } from '../../lib/ports/clock.ts';
import type { Log } from '../../lib/ports/log.ts';
import type { Session } from '../sessions/session.ts';
import { type RdbSink, RdbSnapshot } from './rdb-snapshot.ts';

/** Backpressure: the transfer continues only while the client has fewer unread bytes than this. */
const MAX_UNREAD_BYTES = 4 << 20;
/** A client that reads nothing for this long is disconnected, because its snapshot holds memory. */
const STALL_TIMEOUT_MS = 60_000;

export interface TransferPorts {
  readonly clock: Clock;
  readonly log: Log;
  /** 40 random characters, which mark the end of the file. */
  readonly delimiter: string;
  disconnect(): void;
}

/**
 * Sends an RDB file to one client, in the format of Redis's diskless replication: `$EOF:`, a delimiter, the file, and
 * the delimiter again.
 */
export class RdbTransfer {
  readonly #session: Session;
  readonly #ports: TransferPorts;
  readonly #snapshot: RdbSnapshot;

  /** @param keyspaces those with a requested database. */
  constructor(session: Session, request: RdbRequest, keyspaces: readonly Database[], ports: TransferPorts) {
    this.#session = session;
    this.#ports = ports;
    this.#snapshot = new RdbSnapshot(request, keyspaces, this.#sink(), ports.clock);
    this.#snapshot.tick(ports.clock.monotonicMs());
  }

  get isOver(): boolean {
    return this.#snapshot.isOver;
  }

  tick(nowMs: number): void {
    const { connection } = this.#session;
    if (connection.isClosed || connection.isClosing) return this.#abort('the connection was closed');
    this.#snapshot.tick(nowMs);
    if (this.#snapshot.stalledMs(nowMs) >= STALL_TIMEOUT_MS)
      this.#abort(`the client has read nothing for ${STALL_TIMEOUT_MS / 1_000} s`);
  }

  #sink(): RdbSink {
    const session = this.#session;
    const { connection } = session;
    const { log, delimiter } = this.#ports;
    // Until the reply is complete, the connection runs no other command.
    const fill = session.defer();
    let hasWritten = false;
    return {
      runLater: slice => session.context.keys.pause(slice),
      begin: () => ({}),
      isFull: () => connection.isClosed || connection.queuedBytes >= MAX_UNREAD_BYTES,
      write(chunk) {
        // `SYNC` is a barrier, so no earlier reply is pending.
        if (!hasWritten) session.output.raw(Buffer.from(`$EOF:${delimiter}\r\n`));
        hasWritten = true;
        session.output.raw(chunk);
      },
      finish(keys, warnings) {
        for (const warning of warnings) log.warn(warning, { client: connection.address });
        log.info('sent an RDB file', { client: connection.address, keys });
        // No stream of writes follows.
        connection.closeAfterReply();
        fill(reply => reply.raw(Buffer.from(delimiter)));
      },
      fail: error => {
        const reason =
          error instanceof CopyError ? error.message : session.recorder.failed([Buffer.from('sync')], error);
        if (hasWritten) this.#abort(reason);
        else fill(reply => reply.error(error instanceof CopyError ? `ERR ${reason}` : reason));
      },
      timedOut: () =>
        fill(reply => reply.error('UNAVAILABLE this node cannot confirm that it has all writes: try another node')),
    };
  }

  /** An error reply would look like a part of the file. The missing delimiter shows that the file is incomplete. */
  #abort(reason: string): void {
    this.#snapshot.cancel();
    this.#ports.log.warn('stopped sending an RDB file', { client: this.#session.connection.address, reason });
    this.#ports.disconnect();
  }
}
