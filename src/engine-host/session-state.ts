/**
 * What one client session has observed in one database: the versions that it has read, and its own writes.
 *
 * The database creates this state and receives it with every operation of the session. It never returns anything older:
 * the operation waits up to `session-timeout` for the missing version, and then fails with `staleError`. To the rest
 * of the node the state is opaque; it travels in session tokens (`COTERIE SESSION`).
 */
export interface SessionState {
  /**
   * Calls back within `request-timeout` with this database's part of a token; undefined if there is nothing to carry.
   * Tokens pass through clients, so the part should be a kilobyte at most.
   */
  save(done: (part: Uint8Array | undefined) => void): void;
  /**
   * Merges in the state from a token, which another node may have issued.
   *
   * @param part authenticated as coming from this cluster, but possibly from a newer release.
   * @throws MalformedMessageError, without having changed anything.
   */
  restore(part: Buffer): void;
  /** This database's share of `Origin.causesFor`. */
  causesFor(receiver: object): Buffer;
  /**
   * For guarantees across keys. Calls back once this node has all that the session has seen, or after `session-timeout`
   * with a description of what it lacks.
   */
  catchUp?(done: (missing: string | undefined) => void): void;
}
