import { keepShape } from '../../../lib/keep-shape.ts';
import { SINCE } from '../../../protocol/redis/log-version.ts';
import type { Lua } from '../lua.ts';
import type { LuaStack } from '../lua-stack.ts';
import type { HostFunction } from '../machine.ts';
import { JsonDecoder } from './json-decoder.ts';
import { JsonEncoder } from './json-encoder.ts';
import { DEFAULT_SETTINGS, settingFunctions, settingFunctionsIn1 } from './json-settings.ts';
import { failArgument, type Library, setFields } from './library.ts';
import { runInSlices } from './time-slices.ts';

/** The cost of `cjson.new`: the host keeps settings and functions for each instance. */
const STEPS_PER_NEW = 10_000;

/** `cjson`: Redis's lua-cjson 2.1. */
export class Json {
  readonly #settings = { ...DEFAULT_SETTINGS };
  #mayHaveChanged = false;
  readonly #functions: Library = {
    encode: lua => {
      if (lua.top !== 1) failArgument(lua, 1, 'encode', 'expected 1 argument');
      return runInSlices(lua, isDue => new JsonEncoder(lua, this.#settings, isDue).encode());
    },
    decode: lua => {
      if (lua.top !== 1) failArgument(lua, 1, 'decode', 'expected 1 argument');
      checkText(lua);
      return runInSlices(lua, isDue => new JsonDecoder(lua, lua.text(1), this.#settings, isDue).decode());
    },
  };

  /** Call this before each script. */
  reset(): void {
    if (this.#mayHaveChanged) Object.assign(this.#settings, DEFAULT_SETTINGS);
    this.#mayHaveChanged = false;
  }

  libraryOf(version: Lua['version']): Library {
    const functions =
      version < SINCE.redisLua ? settingFunctionsIn1(this.#settings) : settingFunctions(this.#settings, version);
    const tracked = Object.entries(functions).map(([name, change]): [string, Library[string]] => [
      name,
      lua => {
        this.#mayHaveChanged = true;
        return change(lua);
      },
    ]);
    return { ...this.#functions, ...Object.fromEntries(tracked) };
  }

  /** Adds the remaining fields to the library table on top of the stack. */
  complete(lua: Lua, push: (f: HostFunction) => void): void {
    lua.pushNull();
    lua.setField(-2, 'null');
    if (lua.version < SINCE.redisLua) return;
    const pushNew: HostFunction = running => {
      running.chargeSteps(STEPS_PER_NEW);
      const json = new Json();
      running.newTable();
      setFields(running, push, json.libraryOf(running.version));
      json.complete(running, push);
      return 1;
    };
    setFields(lua, push, { _NAME: 'cjson', _VERSION: '2.1.0', new: pushNew });
  }
}

function checkText(lua: LuaStack): void {
  if (lua.version >= SINCE.redisLua) return lua.checkString(1);
  const type = lua.typeOf(1);
  if (type !== 'string' && type !== 'number') failArgument(lua, 1, 'decode', `string expected, got ${type}`);
}

const NO_STACK = {} as LuaStack;
keepShape(new JsonEncoder(NO_STACK, { ...DEFAULT_SETTINGS }, () => false));
keepShape(new JsonDecoder(NO_STACK, '', { ...DEFAULT_SETTINGS }, () => false));
