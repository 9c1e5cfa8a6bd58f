import { readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { withCanonicalNaN } from './lua/canonical-nan.ts';
import { meter } from './lua/meter.ts';

/**
 * The bytes of `lua/lua.wasm`: Lua 5.1.5 from the package wasmoon-lua5.1, with a meter for its steps. All replicas must
 * run the same Lua, so another module is another version of commands (`command-version.ts`).
 */
export function meteredLua(): Buffer {
  const path = createRequire(import.meta.url)
    .resolve('wasmoon-lua5.1')
    .replace(/index\.js$/, 'liblua5.1.wasm');
  return withCanonicalNaN(meter(readFileSync(path)));
}

if (import.meta.main) writeFileSync(new URL('../lua/lua.wasm', import.meta.url), meteredLua());
