import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import type { OutputLimits } from '../../config/redis/output-limits.ts';
import { PER_CLIENT, workMeter } from '../../lib/time-slices.ts';
import type { Reader } from '../../node/connection/reply-memory.ts';
import type { Sender } from '../../node/connection/request-memory.ts';
import type { Session } from '../../node/sessions/session.ts';
import type { ClientMemory } from '../../node/sessions/session-environment.ts';
import { RequestDecoder, SKIPPED } from '../../protocol/resp/request-decoder.ts';
import type { RequestLimits } from '../../protocol/resp/request-limits.ts';
import { receiveChunks } from '../shared-read-buffer.ts';
import { CommandPipeline } from './command-pipeline.ts';
import { OutputLimiter } from './output-limit.ts';
import { UnreadReplies } from './unread-replies.ts';

/** The limits of one client connection (invariant 10). */
export interface ClientLimits {
  readonly request: RequestLimits;
  /**
   * A client with more unread reply bytes than this must read that many per `unreadTimeoutMs`, or it is disconnected.
   * A subscriber with more pending messages than this is disconnected immediately, because publishers get no
   * backpressure.
   */
  readonly outputBufferLimitBytes: number;
  /** Redis's `client-output-buffer-limit`, which applies in addition. */
  readonly classLimits?: Pick<OutputLimits, 'normal' | 'pubsub'> | undefined;
  /**
   * Limit on the buffered commands of a client that does not read its replies. Above it, reading stops and the client
   * must read its replies within `unreadTimeoutMs`. A single incomplete command above it disconnects the client
   * immediately.
   */
  readonly queryBufferLimitBytes: number;
  readonly unreadTimeoutMs: number;
  /** How long a client may take to authenticate when a password is set. */
  readonly authTimeoutMs: number;
  /** The idle time before TCP keepalive probes; 0 or undefined for none. */
  readonly keepAliveMs?: number;
}

/** A connection's commands are paused while this many reply bytes are unread. */
const OUTPUT_HIGH_WATER_BYTES = 1024 * 1024;
/**
 * This many reply bytes are written before the next command runs. The socket takes them in one write, so their blocks
 * are either reused at once, or count as unread.
 */
const EARLY_WRITE_BYTES = 256 * 1024;

/** The `PER_CLIENT` limits assume cheap commands. Thousands of CRDT updates take far longer, so a pipeline is also timed. */
const MAX_RUN_MS = 20;
const COMMANDS_PER_CLOCK_READING = 64;

export interface ClientSocketHost {
  /** Schedules one call of `flush` at the end of this event-loop iteration. Not called again until then. */
  flushLater(client: ClientSocketPump): void;
  /** Whether `bytes` of published messages may be written in this event-loop iteration. */
  mayPublish(bytes: number): boolean;
  closed(client: ClientSocketPump): void;
  log(event: string, fields: Record<string, string | number>): void;
}

/**
 * Moves bytes between a client's socket and its session. Commands are decoded and run as soon as they are read; replies
 * are written at the end of the event-loop iteration. A reply wakes the client's process, so all requests of an
 * iteration run before the first reply is written (decision 0008).
 *
 * Reading stops while a command has to wait, and under backpressure from the bus, the disk or memory. It continues while
 * commands wait only for the client to read its replies, because many clients send a whole pipeline before reading. It
 * also continues while the client is blocked.
 *
 * The commands of a client that has gone still run, up to a blocking one, and their replies are discarded.
 */
export class ClientSocketPump implements Sender, Reader {
  readonly id: number;
  readonly address: string;
  readonly localAddress: string;
  /** Whether the client has connected to `sentinel-port`. Set this before `open`. */
  isSentinel = false;
  /** As in `Connection`. Set this before `open`. */
  replicaPort: number | undefined;
  /** `open` sets it. */
  session!: Session;
  readonly #socket: Socket;
  readonly #host: ClientSocketHost;
  readonly #limits: ClientLimits;
  readonly #decoder: RequestDecoder;
  readonly #commands: CommandPipeline;
  readonly #unread: UnreadReplies;
  readonly #limiter = new OutputLimiter(() => this.#enforceClassLimit());
  #memory!: ClientMemory;
  /** `orphaned`: the client has reset the connection, and its remaining commands run. `closed`: none run. */
  #state: 'open' | 'orphaned' | 'closed' = 'open';
  /** Whether the client's FIN has been read. */
  #hasReadAll = false;
  /** Whether a write has shown that the client is gone. Its reset then looks like a FIN to the reader. */
  #hasWriteFailed = false;
  #isReleased = false;
  #isPaused = false;
  #willFlush = false;
  /** Arguments of the commands run in this iteration. */
  #argumentsRun = 0;
  /** Work units of the commands run in this iteration. A short command such as `ZUNIONSTORE` may be expensive. */
  #unitsRun = 0;
  /** Bytes buffered at the start of this iteration, plus those read since. */
  #bytesToRun = 0;
  #authTimer: NodeJS.Timeout | undefined;
  /** Set while the client has to read replies to stay connected. */
  #readerTimer: NodeJS.Timeout | undefined;
  /** The bytes received and sent when `idleMs` last saw activity, and the time of that call. */
  #activeBytes = -1;
  #activeMs = 0;

  /** @param unixPath shown as both addresses if the socket has none, as in Redis. */
  constructor(id: number, socket: Socket, limits: ClientLimits, host: ClientSocketHost, unixPath?: string) {
    this.id = id;
    this.address = endpoint(socket.remoteAddress ?? unixPath, socket.remotePort ?? 0);
    this.localAddress = endpoint(socket.localAddress ?? unixPath, socket.localPort ?? 0);
    this.#socket = socket;
    this.#limits = limits;
    this.#host = host;
    this.#decoder = new RequestDecoder(limits.request);
    this.#commands = new CommandPipeline(
      this.#decoder,
      () => this.session.connection.selected.keyed,
      args => this.session.isWrite(args),
    );
    this.#unread = new UnreadReplies(socket, () => this.#repliesWritten());
  }

  /** Starts reading from the socket. */
  open(session: Session, memory: ClientMemory): void {
    this.session = session;
    this.#memory = memory;
    this.#memory.replyMemory.readers.add(this);
    this.#decoder.memory = this.#memory.workingMemory;
    this.#authenticationChanged();
    const socket = this.#socket;
    socket.setNoDelay(true);
    if (this.#limits.keepAliveMs) socket.setKeepAlive(true, this.#limits.keepAliveMs);
    receiveChunks(socket, chunk => {
      // Input after QUIT or a protocol error is discarded.
      if (this.session.connection.isClosing) return;
      this.session.received(chunk.length);
      this.#decoder.push(chunk);
      this.#bytesToRun += chunk.length;
      const isCaughtUp = this.#runCommands();
      const { output, connection } = this.session;
      this.#countMemory();
      if (!this.#mayRead()) socket.pause();
      // With all replies still pending there is nothing to write yet.
      if (!isCaughtUp || (output.byteLength > 0 && !this.session.holdsOutput) || connection.isClosing) this.wake();
      else if (this.#decoder.bufferedBytes > this.#limits.queryBufferLimitBytes) this.#dropOversizedQuery();
    });
    socket.on('drain', () => this.#repliesWritten());
    socket.on('end', () => {
      this.#hasReadAll = true;
      this.session.connection.endInput();
      this.pump();
    });
    // A failed write leaves a TLS session unusable.
    if (!(socket instanceof TLSSocket)) ignoreWriteErrors(socket, () => this.#writeFailed());
    socket.on('error', () => this.#orphan());
    socket.on('close', () => {
      if (this.#state === 'orphaned') this.pump();
      else this.#close();
    });
  }

  #writeFailed(): void {
    this.#hasWriteFailed = true;
    this.session.connection.endInput();
    this.wake();
  }

  /** Called when the connection has failed. The stream may hold commands that were read while it was paused. */
  #orphan(): void {
    const socket = this.#socket;
    socket.destroy();
    if (this.#state !== 'open') return;
    this.#state = 'orphaned';
    this.#unread.discard();
    for (let chunk = socket.read(); chunk !== null; chunk = socket.read()) this.#decoder.push(chunk);
    this.session.connection.endInput();
  }

  /** Idempotent: an orphaned connection may finish before its socket has closed. */
  #close(): void {
    if (this.#isReleased) return;
    this.#isReleased = true;
    clearTimeout(this.#authTimer);
    clearTimeout(this.#readerTimer);
    this.#limiter.reset();
    this.#decoder.release();
    // The replies no longer count, and this object lives until the client's last command has finished.
    this.#unread.discard();
    this.session.output.discard();
    this.#countMemory();
    this.#memory.requestMemory.leave(this);
    this.#memory.replyMemory.readers.delete(this);
    this.#host.closed(this);
  }

  #countMemory(): void {
    const { account } = this.session;
    if (this.#isReleased) account.count(0, 0);
    else account.count(this.#decoder.heldBytes, this.#heldReplyBytes);
  }

  #mayRead(): boolean {
    return this.#memory.requestMemory.mayRead(this, this.session.account.inputBytes);
  }

  get transferredBytes(): number {
    return this.#socket.bytesRead + this.#unread.readBytes;
  }

  get backlogBytes(): number {
    return this.#heldReplyBytes + this.session.account.unsentBytes;
  }

  get #heldReplyBytes(): number {
    return (this.#state === 'orphaned' ? 0 : this.#unread.heldBytes) + this.session.account.replyBytes;
  }

  /** The limit on commands that are read although they cannot run yet. */
  get #readAheadBytes(): number {
    return Math.min(this.#limits.queryBufferLimitBytes, this.#memory.workingMemory.limits.totalBytes / 2);
  }

  get #highWaterBytes(): number {
    return this.#memory.replyMemory.backlogLimit(OUTPUT_HIGH_WATER_BYTES);
  }

  get queuedBytes(): number {
    return this.#decoder.bufferedBytes + this.unreadBytes;
  }

  /** Bytes of replies that the client has not read yet. */
  get unreadBytes(): number {
    return this.#state === 'orphaned' ? 0 : this.#unread.byteLength;
  }

  get waitsForNode(): boolean {
    if (this.session.isRunning || this.#isPaused || this.#memory.replyMemory.isFull) return true;
    return this.#commands.isReady && this.session.connection.blocked === undefined && this.backlogBytes === 0;
  }

  /**
   * How long the connection has been idle, as precise as the interval between calls. A client that waits for replies,
   * messages or a paused command is not idle.
   */
  idleMs(nowMs: number): number {
    const { isWaiting, connection } = this.session;
    const bytes = this.transferredBytes;
    const isListening = connection.isMonitor || connection.subscriptions?.isSubscribed === true;
    if (bytes !== this.#activeBytes || isWaiting || isListening || this.#commands.isReady || this.#isPaused) {
      this.#activeBytes = bytes;
      this.#activeMs = nowMs;
    }
    return nowMs - this.#activeMs;
  }

  /** Pauses or resumes commands for a reason outside this connection. */
  setPaused(on: boolean): void {
    this.#isPaused = on;
    if (!on) this.pump();
  }

  /** Call this when replies are ready or a waiting command may be able to run. */
  wake(): void {
    if (this.#willFlush) return;
    this.#willFlush = true;
    this.#host.flushLater(this);
  }

  /** Called at the end of the event-loop iteration after `wake`. */
  flush(): void {
    this.#willFlush = false;
    this.#argumentsRun = 0;
    this.#unitsRun = 0;
    this.#bytesToRun = this.#decoder.bufferedBytes;
    // A multi-key command in progress completes even if the client has disconnected.
    this.session.resume();
    this.pump();
  }

  /** Runs commands, writes replies, and resumes or pauses reading. */
  pump(): void {
    if (this.#hasWriteFailed && this.#hasReadAll) this.#orphan();
    if (this.#state === 'orphaned') return this.#runOrphaned();
    if (this.#socket.destroyed) return;
    if (this.session.connection.isClosed) return this.destroy();
    const isCaughtUp = this.#runCommands();
    if (!this.session.holdsOutput) this.#writeOutput();
    this.#enforceClassLimit();
    this.#countMemory();
    const { isClosing, blocked } = this.session.connection;
    const isDone = isClosing || (this.#hasReadAll && isCaughtUp);
    // The client may keep its side open indefinitely; this side closes once all replies are written.
    if (isDone && !this.session.isWaiting && !this.#unread.isWaiting) this.#socket.destroySoon();
    else if (!this.#mayRead()) this.#socket.pause();
    else if (blocked !== undefined) this.#watchBlockedClient();
    else if (isCaughtUp || this.#mayReadAhead()) this.#socket.resume();
    else this.#socket.pause();
    if (this.session.waitsForReader && this.#unread.byteLength < OUTPUT_HIGH_WATER_BYTES) this.wake();
  }

  /** Replies to pending commands, runs no new ones, and closes. */
  drain(): void {
    this.session.connection.drain();
    this.pump();
  }

  destroy(): void {
    // Like the socket's `close`, this must not re-enter the caller.
    if (this.#state === 'orphaned') setImmediate(() => this.#close());
    this.#state = 'closed';
    this.#socket.destroy();
  }

  #runOrphaned(): void {
    if (this.session.connection.isClosed || this.#runCommands()) this.destroy();
    else this.#discardOutput();
    this.#countMemory();
    this.#memory.requestMemory.leave(this);
    // No write will report that the replies are gone.
    if (this.session.waitsForReader) this.wake();
  }

  #discardOutput(): void {
    this.session.sendMessages(Number.POSITIVE_INFINITY);
    this.session.output.discard();
  }

  /** @returns whether all commands read so far have run. */
  #runCommands(): boolean {
    const isCaughtUp = this.#startCommands();
    this.session.endPipeline();
    return isCaughtUp;
  }

  #startCommands(): boolean {
    const { connection } = this.session;
    let untilMs: number | undefined;
    connection.waitReason = undefined;
    for (let count = 1; !connection.isClosing; count++) {
      if (this.#isPaused || this.#memory.replyMemory.isFull || this.#outputIsFull()) {
        const hasInput = this.#commands.isReady || this.#decoder.bufferedBytes > 0;
        if (hasInput) connection.waitReason = this.#isPaused ? 'backpressure' : 'replies';
        return false;
      }
      if (count % COMMANDS_PER_CLOCK_READING === 0) {
        const nowMs = performance.now();
        untilMs ??= nowMs + MAX_RUN_MS;
        if (nowMs > untilMs) this.#unitsRun = PER_CLIENT.units;
      }
      if (this.#isOverBudget()) {
        this.wake();
        return false;
      }
      const isNew = !this.#commands.isReady;
      const args = this.#commands.peek();
      if (args === undefined && !this.#decoder.isDecoding) {
        if (this.#decoder.error === undefined) return true;
        this.session.endPipeline();
        this.#refuse(this.#decoder.error);
        return true;
      }
      // Decoding this many arguments used up the iteration. The command runs in a later one.
      if (args === undefined || (isNew && args.length > PER_CLIENT.arguments)) {
        this.#argumentsRun = PER_CLIENT.arguments;
        this.wake();
        return false;
      }
      const { units } = workMeter;
      const hasBegun = args === SKIPPED ? this.session.reject(this.#decoder.memoryError) : this.session.execute(args);
      if (!hasBegun) return false;
      this.#unitsRun += workMeter.units - units;
      this.#commands.drop();
      this.#argumentsRun += args.length;
      if (connection.authenticated !== this.#decoder.authenticated) this.#authenticationChanged();
    }
    return true;
  }

  #isOverBudget(): boolean {
    if (this.#argumentsRun >= PER_CLIENT.arguments || this.#unitsRun >= PER_CLIENT.units) return true;
    // Fast path: this runs before every command, and input this large is rare.
    if (this.#bytesToRun < PER_CLIENT.bytes) return false;
    return this.#bytesToRun - this.#decoder.bufferedBytes >= PER_CLIENT.bytes;
  }

  /**
   * Whether the client has to read replies or published messages before its next command runs. Writes them to the
   * socket first.
   */
  #outputIsFull(): boolean {
    if (this.#state === 'orphaned') {
      this.#discardOutput();
      return false;
    }
    const { output } = this.session;
    const { unsentBytes } = this.session.account;
    if (output.byteLength >= EARLY_WRITE_BYTES || unsentBytes > 0) this.#writeOutput();
    const { byteLength } = this.#unread;
    return (
      (byteLength > 0 && byteLength >= this.#highWaterBytes) ||
      (unsentBytes > 0 && this.session.account.unsentBytes > 0)
    );
  }

  /** Keeps reading while the client is blocked, as Redis does, because its FIN arrives only after all its data. */
  #watchBlockedClient(): void {
    if (this.#decoder.bufferedBytes > this.#readAheadBytes) this.#dropOversizedQuery();
    else this.#socket.resume();
  }

  /** Whether commands wait for an index, or only for the client to read its replies, and the query buffer has space. */
  #mayReadAhead(): boolean {
    // A paused socket would not report that the client has left.
    if (this.session.isAwaitingIndexes) return this.#decoder.bufferedBytes < this.#readAheadBytes;
    if (this.#isPaused || !this.#decoder.authenticated || !this.#outputIsFull()) return false;
    if (this.#decoder.bufferedBytes < this.#readAheadBytes) return true;
    this.#watchReader();
    return false;
  }

  #writeOutput(): void {
    const { output } = this.session;
    const { unsentBytes } = this.session.account;
    const unread = this.#unread;
    if (unsentBytes > 0) this.#takeMessages(unsentBytes);
    const { byteLength } = output;
    if (byteLength > 0) {
      this.session.account.sent(byteLength);
      unread.send(output.takeSegments(), byteLength);
    } else if (unread.isWaiting) {
      unread.sendMore();
    } else {
      return;
    }
    output.recycleWritten(unread.byteLength);
    if (unread.byteLength > this.#limits.outputBufferLimitBytes) this.#watchReader();
  }

  /** Moves published messages to the output, within the limits of the socket and of this iteration. */
  #takeMessages(unsentBytes: number): void {
    const session = this.session;
    // A full socket signals when it has drained.
    if (!this.#unread.isFull && !session.isReplyingToExec) {
      if (this.#host.mayPublish(Math.min(unsentBytes, OUTPUT_HIGH_WATER_BYTES)))
        session.sendMessages(this.#highWaterBytes);
      if (session.account.unsentBytes > 0) this.wake();
    }
    if (session.account.unsentBytes > this.#limits.outputBufferLimitBytes)
      this.disconnect('closed a subscriber that reads too slowly', session.account.unsentBytes);
  }

  #enforceClassLimit(): void {
    const { classLimits } = this.#limits;
    if (classLimits === undefined || this.#socket.destroyed) return;
    const { connection, account } = this.session;
    const limit = connection.subscriptions?.isSubscribed ? classLimits.pubsub : classLimits.normal;
    const bytes = this.#unread.byteLength + account.unsentBytes;
    if (this.#limiter.isExceeded(limit, bytes))
      this.disconnect('closed a connection above client-output-buffer-limit', bytes);
  }

  #repliesWritten(): void {
    this.session.output.recycleWritten(this.#unread.byteLength);
    // The rest of a long reply is sent in later iterations, so that other clients are served in between.
    if (this.#unread.isWaiting) return this.wake();
    this.pump();
  }

  /**
   * Disconnects the client after `unreadTimeoutMs` if it is still above a limit and has read neither its current
   * backlog nor `outputBufferLimitBytes` of it. Sending data does not reset the timer.
   */
  #watchReader(): void {
    if (this.#readerTimer !== undefined) return;
    const { outputBufferLimitBytes, unreadTimeoutMs } = this.#limits;
    const unread = this.#unread;
    const enoughBytes = unread.readBytes + Math.min(unread.byteLength, outputBufferLimitBytes);
    this.#readerTimer = setTimeout(() => {
      this.#readerTimer = undefined;
      const isAboveLimit =
        unread.byteLength > outputBufferLimitBytes ||
        (unread.byteLength >= this.#highWaterBytes && this.#decoder.bufferedBytes >= this.#readAheadBytes);
      if (!isAboveLimit) return;
      if (unread.readBytes < enoughBytes)
        this.disconnect('closed a connection that does not read its replies', unread.byteLength);
      else this.#watchReader();
    }, unreadTimeoutMs).unref();
  }

  #refuse(error: string): void {
    if (this.#decoder.crossProtocol) {
      this.#host.log('closed a connection that speaks HTTP', { client: this.address });
      this.destroy();
    } else {
      this.session.context.reply.error(`ERR ${error}`);
      this.session.connection.closeAfterReply();
    }
  }

  #authenticationChanged(): void {
    const { authenticated } = this.session.connection;
    this.#decoder.authenticated = authenticated;
    clearTimeout(this.#authTimer);
    if (authenticated) return;
    this.#authTimer = setTimeout(() => this.#dropUnauthenticated(), this.#limits.authTimeoutMs).unref();
  }

  #dropUnauthenticated(): void {
    this.#host.log('closed a connection that did not authenticate in time', { client: this.address });
    this.destroy();
  }

  #dropOversizedQuery(): void {
    this.disconnect('closed a connection whose command is above query-buffer-limit', this.#decoder.bufferedBytes);
  }

  disconnect(event: string, bytes = this.#decoder.heldBytes + this.backlogBytes): void {
    this.#host.log(event, { client: this.address, bytes });
    this.destroy();
  }
}

function endpoint(host: string | undefined, port: number | undefined): string {
  return host?.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

type Written = (error?: Error | null) => void;

/**
 * Keeps a socket readable after a write has failed, and discards that write. Node.js would close the socket, and lose
 * the commands that a client has sent before it closed the connection. Reading then ends with the end of those commands.
 */
function ignoreWriteErrors(socket: Socket, onFailure: () => void): void {
  const [write, writev] = [socket._write, socket._writev!];
  const ignoring =
    (done: Written): Written =>
    error => {
      const isGone = ['EPIPE', 'ECONNRESET'].includes((error as NodeJS.ErrnoException | undefined)?.code ?? '');
      if (isGone) onFailure();
      done(isGone ? undefined : error);
    };
  socket._write = (chunk, encoding, done) => write.call(socket, chunk, encoding, ignoring(done));
  socket._writev = (chunks, done) => writev.call(socket, chunks, ignoring(done));
}
