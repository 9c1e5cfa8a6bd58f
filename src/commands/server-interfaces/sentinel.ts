import type { ServerNode } from './cluster.ts';

/** What a node tells the clients of Redis Sentinel. */
export interface Sentinel {
  /** The name under which `SENTINEL MASTERS` lists the master. */
  readonly masterName: string;
  /** Why this node can serve no keyspace and refuses clients; undefined while it accepts them. */
  readonly refusal: string | undefined;
  /** Why this node names no master, and refuses clients on `sentinel-port`. Some clients query no other node otherwise. */
  readonly abstention: string | undefined;
  /**
   * Calls `done` once with the master, or with undefined if the client should query another node. During an election
   * the call may be asynchronous.
   *
   * @param name the client's name for the master. Later changes are published under it, too.
   */
  findMaster(name: string, done: (master: ServerNode | undefined) => void): void;
}

export interface SentinelPort {
  readonly sentinel: Sentinel;
}
