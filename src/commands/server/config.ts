import { ADMIN_DEFAULTS, type Command, type ConnectionCommand } from '../core/command.ts';
import { container } from '../core/container.ts';
import type { CommandContext } from '../core/context.ts';
import { type ConfigPorts, settingsOf } from '../core/redis-tunables.ts';
import type { StatsPort } from '../ports/stats.ts';
import { isGlob, matchesGlob } from '../syntax/glob.ts';
import { writeData } from '../syntax/reply-map.ts';
import { changeSettings } from './config-set.ts';

const GET: ConnectionCommand<ConfigPorts> = {
  ...ADMIN_DEFAULTS,
  name: 'get',
  usage: 'parameter...',
  summary: 'Show the settings whose names match',
  run: getSettings,
};

/** Longer than any setting's name. A longer pattern could match only by repeating itself. */
const MAX_PATTERN_BYTES = 256;

/** Returns each setting once. As in Redis, an exact name is echoed as the client spelled it. */
function getSettings({ args, reply, server }: CommandContext<ConfigPorts>): void {
  const settings = settingsOf(server);
  /** Maps each matched setting to its name in the reply. */
  const shown = new Map<string, string>();
  const take = (name: string, as: string): void => {
    if (settings.has(name) && !shown.has(name)) shown.set(name, as);
  };
  for (const argument of args.slice(2)) {
    if (argument.length > MAX_PATTERN_BYTES) continue;
    const pattern = argument.toString('latin1');
    if (!isGlob(pattern)) take(pattern.toLowerCase(), pattern);
    else for (const name of settings.keys()) if (matchesGlob(name, pattern)) take(name, name);
  }
  writeData(reply, Object.fromEntries(Array.from(shown, ([name, as]) => [as, settings.get(name)])));
}

const RESETSTAT: ConnectionCommand<StatsPort> = {
  ...ADMIN_DEFAULTS,
  name: 'resetstat',
  summary: "Reset this node's INFO counters to 0",
  run({ reply, server }) {
    server.resetStatistics();
    reply.ok();
  },
};

const SET: ConnectionCommand<ConfigPorts> = {
  ...ADMIN_DEFAULTS,
  name: 'set',
  usage: 'parameter value [parameter value ...]',
  isBarrier: true,
  summary: 'Change settings without a restart',
  run: changeSettings,
};

const REWRITE: ConnectionCommand<ConfigPorts> = {
  ...ADMIN_DEFAULTS,
  name: 'rewrite',
  summary: "Write the changed settings to this node's redis.conf",
  run({ reply, server }) {
    const failure = server.rewriteConfig();
    if (failure === undefined) reply.ok();
    else reply.error(`ERR ${failure}`);
  },
};

export const CONFIG: Command = container({ name: 'config', summary: 'Read and change settings', group: 'server' }, [
  GET,
  SET,
  RESETSTAT,
  REWRITE,
]);
