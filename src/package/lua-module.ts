import { readFileSync } from 'node:fs';

/**
 * Lua as a WebAssembly module, for `NodePorts.lua`. It is read at the start, so that it fits this process also after an
 * upgrade has replaced the file.
 */
export const LUA_MODULE: Uint8Array = readFileSync(new URL('../../lua/lua.wasm', import.meta.url));
