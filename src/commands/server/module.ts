import { SINCE } from '../../protocol/redis/log-version.ts';
import { ADMIN_DEFAULTS, type ConnectionCommand } from '../core/command.ts';
import { container } from '../core/container.ts';
import { MODULE_LIST } from '../module-types.ts';
import { writeData } from '../syntax/reply-map.ts';

const LIST: ConnectionCommand = {
  ...ADMIN_DEFAULTS,
  name: 'list',
  logVersion: SINCE.migration,
  flags: ['admin', 'noscript'],
  summary: 'List the Redis modules whose types are built in',
  run: ({ reply }) => writeData(reply, MODULE_LIST),
};

export const MODULE = container(
  { name: 'module', summary: 'Describe the built-in modules', group: 'server', logVersion: SINCE.migration },
  [LIST],
);
