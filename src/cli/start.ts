import { Command, Option } from 'commander';
import { createLog } from '../io/process/log.ts';
import type { Shell } from '../io/process/shell.ts';
import type { RunningNode } from '../io/startup/run-node.ts';
import { loadConfig } from './load-config.ts';
import { type ChildMessage, COUNT_READY, countReady } from './parent-channel.ts';
import { runUntilStopped } from './run-until-stopped.ts';
import { addSettingOptions, settingFlags } from './setting-options.ts';

/**
 * A hidden flag for a node started by another process. The node then ignores Ctrl-C, stops when its parent exits, and
 * speaks the protocol in `parent-channel.ts`.
 */
export const END_WITH_PARENT = 'end-with-parent';

/** `coterie start`: runs one node until it receives a stop request. */
export function startCommand(shell: Shell): Command {
  const command = new Command('start').summary('run a node').description('Runs one node until SIGTERM or Ctrl-C.');
  addSettingOptions(command);
  command.addOption(new Option(`--${END_WITH_PARENT}`).hideHelp());
  return command.action(() => start(command, shell));
}

async function start(command: Command, shell: Shell): Promise<void> {
  const options = command.opts<{ config?: string; endWithParent?: boolean }>();
  const config = loadConfig(settingFlags(command), options.config, shell.env);
  const endsWithParent = options.endWithParent === true;
  await runUntilStopped(config, createLog(config), {
    endsWithParent,
    ignoredSignals: endsWithParent ? ['SIGINT', 'SIGHUP'] : [],
    whenListening(running) {
      if (endsWithParent) reportToParent(running);
    },
  });
}

function reportToParent(running: RunningNode): void {
  const send = (message: ChildMessage): void => void process.send?.(message, () => {});
  const members = () => running.core.server.membership.nodes(running.config()['default-keyspace']);
  process.on('message', message => message === COUNT_READY && send({ readyNodes: countReady(members()) }));
  send({ listening: true, http: running.addresses.http });
}
