import { type Command, NO_KEYS } from '../command.ts';

/** Shared by the subcommands of ACL. */
export const OF_ACL = {
  scope: 'connection',
  flags: ['admin', 'noscript', 'loading', 'stale'],
  keys: NO_KEYS,
  categories: [],
  group: 'server',
} as const satisfies Partial<Command>;
