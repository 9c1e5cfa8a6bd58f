import { ADMIN_DEFAULTS } from '../core/command.ts';

/** Shared by the CLIENT subcommands that affect other clients. */
export const CLIENT_ADMIN_DEFAULTS = { ...ADMIN_DEFAULTS, group: 'connection' } as const;

/** Shared by the CLIENT subcommands that affect the calling connection. */
export const CLIENT_DEFAULTS = { ...CLIENT_ADMIN_DEFAULTS, flags: ['noscript', 'loading', 'stale'] } as const;
