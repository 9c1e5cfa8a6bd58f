import { ConfigError } from '../../config/config.ts';
import { parseConfig } from '../../config/parse-config.ts';
import type { NodeSettings } from '../../config/program-settings.ts';
import type { Log } from '../../lib/ports/log.ts';
import type { NodeAddresses } from '../listen.ts';
import { whyNodeIsTooOld } from '../package-version.ts';
import { createLog } from '../process/log.ts';
import { thisMachine } from '../process/machine.ts';
import { openNode, stopNode } from './open-node.ts';

/** A node embedded in this application. */
export interface CoterieNode extends NodeAddresses {
  /**
   * Resolves with the reason if this node cannot become or remain a member, e.g. because its name is taken. It then
   * serves no clients and should be stopped.
   */
  readonly turnedAway: Promise<string>;
  /**
   * Finishes the commands in progress and closes everything, within `shutdown-timeout`. Before that the node
   * finishes a mirror's merge, and with `leave-on-shutdown` hands over its data and leaves the cluster. A client can do
   * the same with `SHUTDOWN`.
   */
  stop(): Promise<void>;
}

/**
 * Starts an embedded node, and resolves once it is listening. Like `coterie start`, but it reads neither flags nor the
 * environment, and leaves signals to the application.
 *
 * @param log the logger; by default standard output, configured by `log-level` and `log-format`.
 * @throws an Error naming each invalid setting, an unusable TLS file or the required Node.js version, and the system
 * error (`EADDRINUSE`) if a port is taken.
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
  running.shutdownRequested.then(stop);
  return { ...running.addresses, turnedAway: running.turnedAway, stop };
}
