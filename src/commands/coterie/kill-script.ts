import { SINCE } from '../../protocol/redis/log-version.ts';
import type { ConnectionCommand } from '../core/command.ts';
import { type KillPorts, killScripts } from '../scripting/kill.ts';
import { COTERIE_ADMIN_DEFAULTS } from './coterie-command.ts';

/** Takes the place of Redis's `SHUTDOWN NOSAVE`, which does not help here: a restart runs the script again. */
export const KILL_SCRIPT: ConnectionCommand<KillPorts> = {
  ...COTERIE_ADMIN_DEFAULTS,
  name: 'killscript',
  logVersion: SINCE.grants,
  arity: 2,
  summary: 'Stop a long script or function even if it has written, and keep its writes so far',
  complexity: 'O(N) where N is the number of shards',
  run: context => killScripts(context, 'any'),
};
