/** What the replicas need to know about a request's client. */
export interface Caller {
  readonly clientId: number;
  /** The user's name, and `UserRules.permissionsText`. Both in latin1. */
  readonly user: string;
  readonly permissions: string;
  /** For scripts, the `CommandRenames.text` of the client's node. Since log version 4. */
  readonly renames?: string | undefined;
  /**
   * For a script command without keys under `cluster-view: redis`: the shards of the master that got it. The client
   * may send the same command to the other masters. Since log version 5.
   */
  readonly shards?: readonly number[] | undefined;
  /** With `shards`: whether a replica of that master got the command, so that the script must not write. */
  readonly isOnReplica?: boolean;
  readonly db: number;
}
