import { readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { withCanonicalNaN } from './lua/canonical-nan.ts';
import { meter } from './lua/meter.ts';
import { withWriteBarrier } from './lua/write-barrier.ts';

/**
 * Builds `lua/lua.wasm`: Lua 5.1.5 from the package wasmoon-lua5.1, with a step meter and a write barrier. All replicas
 * must run the same Lua, so any change to its results, step counts or addresses requires a new log version.
 */
export function meteredLua(): Buffer {
  const path = createRequire(import.meta.url)
    .resolve('wasmoon-lua5.1')
    .replace(/index\.js$/, 'liblua5.1.wasm');
  return withWriteBarrier(withCanonicalNaN(meter(readFileSync(path))));
}

if (import.meta.main) writeFileSync(new URL('../lua/lua.wasm', import.meta.url), meteredLua());
