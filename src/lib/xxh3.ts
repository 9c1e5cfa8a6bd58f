import { createRequire } from 'node:module';
import type * as Addon from '@node-rs/xxhash';

let addon: typeof Addon | undefined;

/** The XXH3 hash functions. Few applications need them, so the addon is loaded at the first use. */
export function xxh3(): typeof Addon.xxh3 {
  addon ??= createRequire(import.meta.url)('@node-rs/xxhash') as typeof Addon;
  return addon.xxh3;
}
