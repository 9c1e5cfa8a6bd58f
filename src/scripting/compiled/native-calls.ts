import { ownCopy } from '../../lib/own-bytes.ts';
import type { LogVersion } from '../../protocol/redis/log-version.ts';
import type { Lua } from '../lua/lua.ts';
import { type ScriptSource, withRunner } from '../scripts/script-runner.ts';
import { LuaString } from './lua-string.ts';
import { fallBack, MAX_BUILT_LENGTH, MAX_VALUES, meter } from './meter.ts';
import type { Value } from './table.ts';

const EMPTY_SCRIPT: ScriptSource = { sha: 'empty', source: Buffer.alloc(0) };

/** Each call restores Lua's memory, which takes about 5 µs. A run that makes many is faster after a fallback. */
const STEPS_PER_RESTORE = 10_000;

/** What the compiled tier asks of Lua in WebAssembly. */
export class NativeCalls {
  readonly #version: LogVersion;
  readonly #module: Uint8Array;

  constructor(version: LogVersion, module: Uint8Array) {
    this.#version = version;
    this.#module = module;
  }

  /** Parses a script. @returns its bytecode, and the steps that took; undefined above `maxSteps`. */
  dump(script: ScriptSource, maxSteps: number): { readonly bytecode: Buffer; readonly steps: number } | undefined {
    return withRunner(this.#version, this.#module, runner => {
      const { steps, error } = runner.check(script, maxSteps);
      if (error !== undefined) return undefined;
      let bytecode: Buffer | undefined;
      runner.inspect(script, 2 * maxSteps, lua => {
        pushFunction(lua, 'string', 'dump');
        lua.copy(1);
        if (lua.call(1, 1)) bytecode = ownCopy(lua.bytes(-1));
      });
      return bytecode && { bytecode, steps };
    });
  }

  /** Calls a function of the standard library that has no state, and charges its steps. */
  call(library: string, name: string, args: readonly Value[]): Value[] {
    if (!args.every(isScalar)) return fallBack();
    let results: Value[] | undefined;
    const { steps } = withRunner(this.#version, this.#module, runner =>
      runner.inspect(EMPTY_SCRIPT, meter.left, lua => {
        pushFunction(lua, library, name);
        const first = lua.top;
        lua.reserve(args.length);
        for (const value of args) push(lua, value);
        if (lua.call(args.length, ALL_RESULTS)) results = valuesFrom(lua, first);
      }),
    );
    meter.spend(STEPS_PER_RESTORE + steps);
    if (results === undefined || results.length > MAX_VALUES) return fallBack();
    for (const value of results)
      if (value instanceof LuaString) meter.intern(value.length <= MAX_BUILT_LENGTH ? value.length : fallBack());
    return results;
  }
}

/** `LUA_MULTRET` */
const ALL_RESULTS = -1;

type Scalar = undefined | boolean | number | LuaString;

function isScalar(value: Value): value is Scalar {
  return (
    value instanceof LuaString || (typeof value !== 'object' && typeof value !== 'function' && !Number.isNaN(value))
  );
}

function pushFunction(lua: Lua, library: string, name: string): void {
  lua.pushGlobal(library);
  lua.pushField(-1, name);
}

function push(lua: Lua, value: Scalar): void {
  if (value instanceof LuaString) lua.pushBytes(value.bytes);
  else if (typeof value === 'number') lua.pushNumber(value);
  else if (value === undefined) lua.pushNil();
  else lua.pushBoolean(value);
}

/** The functions that are called return only strings, numbers and nil. */
function valuesFrom(lua: Lua, first: number): Value[] {
  const values: Value[] = [];
  for (let i = first, { top } = lua; i <= top; i++) {
    const type = lua.typeOf(i);
    values.push(type === 'string' ? LuaString.ofText(lua.text(i)) : type === 'number' ? lua.number(i) : undefined);
  }
  return values;
}
