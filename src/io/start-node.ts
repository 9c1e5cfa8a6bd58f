import { ConfigError } from '../config/config.ts';
import { parseConfig } from '../config/parse-config.ts';
import type { NodeSettings } from '../config/program-settings.ts';
import type { Log } from '../ports/log.ts';
import type { BusAddress } from '../ports/outbox.ts';
import { createLog } from './log.ts';
import { thisMachine } from './machine.ts';
import { openNode, stopNode } from './open-node.ts';
import { whyNodeIsTooOld } from './package-version.ts';

/** A node that runs inside this program. */
export interface CoterieNode {
  /** The address for clients, with the real port. With `port: none` it is the same as `tls`. */
  readonly client: BusAddress;
  /** The address for clients with TLS; undefined without `tls-port`. */
  readonly tls: BusAddress | undefined;
  /** The address for other nodes, for their `join`. */
  readonly bus: BusAddress;
  /** The address of metrics and the console; undefined without `http-port`. */
  readonly http: BusAddress | undefined;
  /**
   * Resolves with the reason when this node cannot be, or remain, a member. Example: another node has its name. It then
   * serves nobody, and is to be stopped.
   */
  readonly turnedAway: Promise<string>;
  /**
   * Finishes the commands in progress and closes everything, within `shutdown-timeout`. With `leave-on-shutdown` the
   * node first hands over its data and leaves the cluster. A client can do the same with `SHUTDOWN`.
   */
  stop(): Promise<void>;
}

/**
 * Starts a node inside this program, and resolves when it listens. Does what `coterie start` does, but reads neither
 * flags nor the environment, and leaves signals to the program.
 *
 * @param log where the node reports; by default standard output, as `log-level` and `log-format` say.
 * @throws an Error that names each invalid setting, a file of TLS that cannot be used, or the version of Node.js that is needed, and the system's error (`EADDRINUSE`) when a port is taken.
 */
export async function startNode(settings: NodeSettings = {}, log?: Log): Promise<CoterieNode> {
  const tooOld = whyNodeIsTooOld();
  if (tooOld !== undefined) throw new Error(`Cannot start a node: coterie ${tooOld}`);
  const config = parseConfig({ flags: {}, env: {}, program: settings, machine: thisMachine() });
  if (config instanceof ConfigError) throw new Error(`Cannot start a node: ${config.problems.join('; ')}`);
  const reports = log ?? createLog(config);
  const running = await openNode(config, reports);
  let stopped: Promise<void> | undefined;
  const stop = (): Promise<void> => {
    stopped ??= stopNode(Promise.resolve(running), config, reports);
    return stopped;
  };
  running.stopAsked.then(stop);
  const { client, tls, bus, http, turnedAway } = running;
  return { client, tls, bus, http, turnedAway, stop };
}
