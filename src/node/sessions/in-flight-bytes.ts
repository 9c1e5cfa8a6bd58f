/** The default limit of one connection: two batches of a strong keyspace. */
export const DEFAULT_IN_FLIGHT_BYTES = 2 << 20;

/** The node's limit, as a multiple of a connection's. */
const CONNECTIONS_AT_LIMIT = 16;

/**
 * Backpressure by bytes: counts the arguments of all commands that have started and have no reply yet. A connection
 * that is over a limit starts no command, so its socket is not read. One with nothing in flight always may, so that a
 * command of any size can run and no client starves.
 */
export class InFlightBytes {
  readonly #connectionLimit: number;
  /** The bytes of all connections. */
  total = 0;

  constructor(connectionLimit = DEFAULT_IN_FLIGHT_BYTES) {
    this.#connectionLimit = connectionLimit;
  }

  /** Whether a connection with this many bytes in flight may start another command. */
  admits(bytes: number): boolean {
    return bytes === 0 || (bytes < this.#connectionLimit && this.total < CONNECTIONS_AT_LIMIT * this.#connectionLimit);
  }
}
