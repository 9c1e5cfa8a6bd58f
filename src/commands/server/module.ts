import { ADMIN_DEFAULTS, type ConnectionCommand } from '../core/command.ts';
import { container } from '../core/container.ts';

const LIST: ConnectionCommand = {
  ...ADMIN_DEFAULTS,
  name: 'list',
  logVersion: 3,
  arity: 2,
  flags: ['admin', 'noscript'],
  summary: 'Reply with an empty list: Coterie has no modules',
  run: ({ reply }) => reply.array(0),
};

export const MODULE = container(
  { name: 'module', summary: 'Show that no modules are loaded', group: 'server', logVersion: 3 },
  [LIST],
);
