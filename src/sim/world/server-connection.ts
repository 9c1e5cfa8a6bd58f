import { Fifo } from '../../lib/fifo.ts';
import type { Node } from '../../node/node.ts';
import type { Session } from '../../node/sessions/session.ts';

/**
 * The server side of a client connection, like `io/client-port/client-socket.ts` without a socket. Runs requests in order,
 * holds back one that has to wait, and delivers replies when they are ready.
 */
export class ServerConnection {
  readonly id: number;
  readonly address: string;
  readonly localAddress: string;
  readonly queuedBytes = 0;
  readonly unreadBytes = 0;
  readonly #session: Session;
  readonly #wake: () => void;
  readonly #deliver: (replies: Buffer) => void;
  /** Requests that have not run yet. */
  readonly #waiting = new Fifo<readonly Buffer[]>();
  #isOpen = true;

  constructor(
    id: number,
    address: string,
    node: Node,
    wake: (connection: ServerConnection) => void,
    deliver: (replies: Buffer) => void,
  ) {
    this.id = id;
    this.address = address;
    this.localAddress = 'simulated:6379';
    this.#deliver = deliver;
    this.#wake = () => wake(this);
    this.#session = node.openSession(this, this.#wake);
  }

  /** @param hasMore whether another command follows in the same socket read. */
  request(args: readonly Buffer[], hasMore = false): void {
    if (!this.#isOpen) return;
    this.#waiting.put(args);
    if (!hasMore) this.pump();
  }

  /** The client has disconnected. Waiting requests never run. */
  close(): void {
    this.#isOpen = false;
  }

  /** Runs requests and sends replies, as far as possible. */
  pump(): void {
    this.#session.resume();
    if (!this.#isOpen) return;
    this.#session.sendMessages(Number.POSITIVE_INFINITY);
    while (this.#isOpen && !this.#waiting.isEmpty && this.#session.execute(this.#waiting.peek()!)) this.#waiting.drop();
    this.#session.endPipeline();
    const { output } = this.#session;
    if (output.byteLength === 0) return;
    const replies = output.takeCopy();
    this.#deliver(replies);
    if (this.#session.waitsForReader) this.#wake();
  }
}
