import type { Command } from '../core/command.ts';

/** Shared by the subcommands of COTERIE. */
export const COTERIE_DEFAULTS = {
  scope: 'connection',
  flags: ['loading', 'stale'],
  since: '7.0.0',
  group: 'coterie',
} as const satisfies Partial<Command>;

/** Shared by the subcommands of COTERIE that change the state of a node or the cluster. */
export const COTERIE_ADMIN_DEFAULTS = {
  ...COTERIE_DEFAULTS,
  flags: ['admin', 'loading', 'stale'],
} as const satisfies Partial<Command>;
