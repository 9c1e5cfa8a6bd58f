import { createRequire } from 'node:module';
import type * as Addon from '@node-rs/xxhash';

export class MissingAddonError extends Error {}

let addon: typeof Addon | undefined;

/**
 * The XXH3 hash functions. Most subcommands do not need them, so the addon is loaded at the first call.
 *
 * @throws MissingAddonError
 */
export function xxh3(): typeof Addon.xxh3 {
  try {
    addon ??= createRequire(import.meta.url)('@node-rs/xxhash') as typeof Addon;
    return addon.xxh3;
  } catch (cause) {
    const advice = 'install Coterie on this platform, with its optional dependencies';
    throw new MissingAddonError(`cannot load the addon of @node-rs/xxhash: ${advice}`, { cause });
  }
}
