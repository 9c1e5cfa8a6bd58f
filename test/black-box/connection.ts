import { connect, type NetConnectOpts, type Socket } from 'node:net';
import { type Args, encode, type Reply, ReplySplitter, shown, shownCommand, succeeded } from './resp.ts';
import { Finding, type Watchdog } from './watchdog.ts';

/** The ways in which a client disconnects. After `half-close` it still reads everything that the server sends. */
export const DEPARTURES = ['close', 'half-close', 'reset'] as const;
export type Departure = (typeof DEPARTURES)[number];

/** A client's socket. It never reconnects or retries. */
export class Connection {
  /** The peer's name, for reports. */
  readonly peer: string;
  readonly closed: Promise<void>;
  /** Receives unsolicited replies, such as published messages. */
  onMessage = (reply: string): void =>
    this.#watchdog.fail(new Finding(`${this.peer} sent a reply to no command: ${shown(reply)}`));
  readonly #socket: Socket;
  readonly #watchdog: Watchdog;
  readonly #waiting: ((reply: Reply) => void)[] = [];
  #isClosed = false;

  constructor(peer: string, address: NetConnectOpts, watchdog: Watchdog) {
    this.peer = peer;
    this.#watchdog = watchdog;
    const splitter = new ReplySplitter();
    this.#socket = connect(address).setNoDelay().setEncoding('latin1');
    this.#socket.on('error', () => {});
    this.#socket.on('data', (chunk: string) => {
      for (const reply of splitter.push(chunk)) (this.#waiting.shift() ?? this.onMessage)(reply);
    });
    this.closed = new Promise(resolve =>
      this.#socket.on('close', () => {
        this.#isClosed = true;
        for (const waiting of this.#waiting.splice(0)) waiting(undefined);
        resolve();
      }),
    );
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Sends commands in one write, and waits for their replies within the deadline. */
  async pipeline(commands: readonly Args[]): Promise<Reply[]> {
    const what = () => `${this.peer} to answer ${shownCommand(commands.at(-this.#waiting.length) ?? commands[0]!)}`;
    return this.#watchdog.expect(what, Promise.all(this.send(commands)));
  }

  async call(...args: Args): Promise<Reply> {
    return (await this.pipeline([args]))[0];
  }

  /** @throws a finding unless the command succeeds. */
  async must(...args: Args): Promise<string> {
    const reply = await this.call(...args);
    if (succeeded(reply)) return reply;
    throw new Finding(`${this.peer} answered ${shownCommand(args)} with ${shown(reply)}`);
  }

  /**
   * Sends commands whose replies have no deadline.
   *
   * @param share of their bytes that is sent. Below 1 the client must disconnect next.
   */
  send(commands: readonly Args[], share = 1): Promise<Reply>[] {
    if (this.#isClosed) return commands.map(async () => undefined);
    const bytes = encode(commands);
    this.#socket.write(bytes.subarray(0, Math.ceil(bytes.length * share)));
    return commands.map(() => new Promise(resolve => this.#waiting.push(resolve)));
  }

  /** Sends commands as fast as the server reads them, without waiting for replies, and retains neither. */
  async stream(count: number, commandAt: (index: number) => Args, onReply: (reply: Reply) => void): Promise<void> {
    let last: Promise<void> | undefined;
    for (let i = 0; i < count; i++) {
      last = this.send([commandAt(i)])[0]!.then(onReply);
      if (this.#socket.writableNeedDrain) await this.#watchdog.expect(() => `${this.peer} to read`, this.#drained());
    }
    await this.#watchdog.expect(() => `${this.peer} to answer a stream of ${count} commands`, Promise.resolve(last));
  }

  #drained(): Promise<void> {
    return new Promise(resolve => {
      const end = (): void => {
        this.#socket.off('drain', end).off('close', end);
        resolve();
      };
      this.#socket.on('drain', end).on('close', end);
    });
  }

  /** Resolves when the socket is closed. After a half-close that is up to the server. */
  leave(how: Departure): Promise<void> {
    if (how === 'half-close') this.#socket.end();
    else if (how === 'reset' && !this.#socket.destroyed && !this.#socket.connecting) this.#socket.resetAndDestroy();
    else this.#socket.destroy();
    return this.#watchdog.expect(() => `${this.peer} to close a connection after its client's ${how}`, this.closed);
  }

  close(): void {
    this.#socket.destroy();
  }
}
