import { createRequire } from 'node:module';

export class MissingAddonError extends Error {}

/**
 * Call this before the commands are loaded. They import `@node-rs/xxhash`, whose own error for a missing native addon is
 * a stack trace.
 *
 * @throws MissingAddonError
 */
export function requireXxhashAddon(): void {
  try {
    createRequire(import.meta.url)('@node-rs/xxhash');
  } catch (cause) {
    const advice = 'install Coterie on this platform, with its optional dependencies';
    throw new MissingAddonError(`cannot load the addon of @node-rs/xxhash: ${advice}`, { cause });
  }
}
