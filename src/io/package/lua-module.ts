import { readFileSync } from 'node:fs';
import { PACKAGE_ROOT } from '../package-root.ts';

/**
 * The Lua WebAssembly module, for `NodePorts.lua`. Read at startup, so that it still matches this process after an
 * upgrade replaces the file.
 */
export const LUA_MODULE: Uint8Array = readFileSync(new URL('lua/lua.wasm', PACKAGE_ROOT));
