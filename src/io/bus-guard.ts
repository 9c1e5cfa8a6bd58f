import { randomUUID } from 'node:crypto';
import type { Config } from '../config/config.ts';
import type { Log } from '../ports/log.ts';

export const SET_CLUSTER_SECRET =
  'set the same cluster-secret on all nodes (in a running cluster, first with cluster-secret-optional yes)';

/** The state of a node that decides whether its bus may stay open. */
export interface GuardedNode {
  clientsNeedPassword(): boolean;
  /** Whether the node has other members, or has been told to join some. */
  needsPeers(): boolean;
  hasCluster(): boolean;
}

/**
 * Keeps the bus of `coterie server` from being a way around a password that was set at run time, while there is no
 * `cluster-secret`. (`cli/server/configure.ts` handles the passwords in the configuration.)
 *
 * - A single node accepts the password, and from then on no peers.
 * - A node with peers refuses the command (`passwordRefusal`).
 * - A node that finds the password on its disk, or learns it while it joins, exits.
 * - If an earlier release sets the password while this node runs, the node logs an error. Exiting would let one command
 *   stop all upgraded nodes.
 */
export class BusGuard {
  readonly #configured: string;
  readonly #isActive: boolean;
  readonly #node: GuardedNode;
  readonly #log: Log;
  readonly #unknownToPeers = randomUUID();
  #hasStarted = false;
  #hasLogged = false;

  constructor({ clusterSecret, redisConf }: Pick<Config, 'clusterSecret' | 'redisConf'>, node: GuardedNode, log: Log) {
    this.#configured = clusterSecret;
    this.#isActive = redisConf !== undefined && clusterSecret === '';
    this.#node = node;
    this.#log = log;
  }

  /** The secret for the next handshake. */
  get secret(): string {
    const isClosed = this.#isExposed() && !(this.#hasStarted && this.#node.needsPeers());
    return isClosed ? this.#unknownToPeers : this.#configured;
  }

  /** Why no command may make clients need a password; undefined if one may. */
  passwordRefusal(): string | undefined {
    if (!this.#isActive || !this.#node.needsPeers()) return undefined;
    return `any node could still join this cluster without a password: ${SET_CLUSTER_SECRET}`;
  }

  /** Call this at every tick. @returns the reason if the node must exit. */
  check(): string | undefined {
    if (!this.#isExposed()) {
      this.#hasStarted ||= this.#node.hasCluster();
      this.#hasLogged = false;
      return undefined;
    }
    const problem = 'a command has made clients need a password, but any node could join without one';
    const needsPeers = this.#node.needsPeers();
    if (needsPeers && !this.#hasStarted) return `${problem}: ${SET_CLUSTER_SECRET}`;
    if (this.#hasLogged) return undefined;
    this.#hasLogged = true;
    if (needsPeers) this.#log.error(`${problem}: ${SET_CLUSTER_SECRET}`, {});
    else this.#log.warn('clients need a password, so no node can join until this one has a cluster-secret', {});
    return undefined;
  }

  #isExposed(): boolean {
    return this.#isActive && this.#node.clientsNeedPassword();
  }
}
