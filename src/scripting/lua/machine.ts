import { assert } from '../../lib/assert.ts';
import { ownCopy } from '../../lib/own-bytes.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { DEFAULT_BUFFER_LIMIT, Lua } from './lua.ts';
import { freeImage, type Image, type LuaMemory, PAGE_BYTES } from './memory-image.ts';
import { instantiateLua, isTrap, type LuaExports, releaseLua } from './wasm.ts';

/** Takes its arguments from the stack. @returns the number of results pushed. */
export type HostFunction = (lua: Lua) => number;

/** Creates the globals that every script sees. `push` pushes a host function, and stays usable while scripts run. */
export type SetUp = (lua: Lua, push: (f: HostFunction) => void) => void;

export interface Chunk {
  /** A cache key: scripts with different ids are different. */
  readonly id: string;
  readonly source: Uint8Array;
  /** Pushes the value to run, by default the compiled source. @returns the error if that fails. */
  load?(lua: Lua, source: Uint8Array): string | undefined;
}

export interface ScriptOutcome {
  /** The steps used, including compilation. */
  readonly steps: number;
  /** Why it failed to start or finish. */
  readonly error: string | undefined;
}

/** The host's callbacks for a pausable script. */
export interface PausableTask {
  /** Called with the compiled script on top. @returns the number of arguments pushed after the function. */
  prepare(lua: Lua): number;
  /** Called at the end, with the first result on top of the stack, or the error and the coroutine that raised it. */
  finish(lua: Lua, how: 'ended' | 'failed' | 'out-of-memory'): void;
}

/** A script that can be resumed. */
interface Paused {
  readonly instance: Instance;
  readonly coroutine: number;
  readonly task: PausableTask;
  readonly stepsAtFirst: number;
  /** The steps left. */
  steps: number;
}

/** The meter has 32 bits. */
const MAX_STEPS = 2 ** 31 - 1;
/** The limit on steps between two points where a script can pause: 0.15 s. */
const MAX_STEPS_AT_A_TIME = 15_000_000;
/** Even the smallest node has this much working memory. */
export const MAX_MEMORY_BYTES = 64 << 20;
/** An instance with more memory is discarded after the script, because WebAssembly memory never shrinks. */
const MAX_KEPT_BYTES = 16 << 20;

const NO_TASK = (): number => 0;

/** The limits on cached images of compiled scripts: in total, and each. */
const MAX_IMAGES_BYTES = 16 << 20;
const MAX_IMAGE_BYTES = 2 << 20;
/** Scripts are compiled only in an instance with at most this much heap, since all of it becomes part of the image. */
const MAX_HEAP_BEFORE_BYTES = 4 * PAGE_BYTES;

/** The memory right after a script was compiled. */
interface CompiledImage extends Image {
  readonly source: Buffer;
  /** The steps that compilation took. */
  readonly steps: number;
}

type Failure = ScriptOutcome & { readonly error: string };

interface Instance {
  readonly exports: LuaExports;
  /** The function table index of the hook that pauses a script. */
  readonly hookAt: number;
  readonly memory: LuaMemory;
  readonly heapAt: number;
  readonly lua: Lua;
  /** The main coroutine. Its stack holds the function that runs tasks, then the compiled script. */
  readonly main: number;
  readonly stack: number;
  /** The image before the first script. */
  readonly first: Image;
  /** The number of host functions in that image. */
  readonly functionCount: number;
}

const TASK = 1;

const TOO_LONG = 'the script takes too long';
const TOO_DEEP = 'the script has too many calls within calls';

/**
 * Runs each script in a fresh Lua state, by restoring all memory to the image taken right after the script was
 * compiled. So a script has the same effects, results, table iteration order and step count on every machine, whatever
 * ran before.
 */
export class LuaMachine {
  /** The steps that the script of the last `start` took to compile. */
  compileSteps = 0;
  readonly #module: Uint8Array;
  readonly #setUp: SetUp;
  readonly #functions: HostFunction[] = [];
  /** The host's current task. It runs in a protected call, because any allocation can fail. */
  #task = NO_TASK;
  #instance: Instance | undefined;
  /** An LRU cache of compiled images, most recent last. */
  readonly #images = new Map<string, CompiledImage>();
  #imagesBytes = 0;
  #newest: CompiledImage | undefined;
  #paused: Paused | undefined;

  constructor(module: Uint8Array, setUp: SetUp) {
    this.#module = module;
    this.#setUp = setUp;
  }

  /** Compiles a script. @param steps the step limit. */
  check(chunk: Chunk, steps: number): ScriptOutcome {
    const image = this.#compiled(chunk, steps);
    if ('error' in image) return image;
    if (!isCacheable(image)) freeImage(image);
    return { steps: image.steps, error: undefined };
  }

  /**
   * Runs a script.
   *
   * @param steps the step limit, including compilation. About 200 million take a second.
   * @param task gets the compiled script as the only value on the stack.
   */
  run(chunk: Chunk, steps: number, task: (lua: Lua) => void): ScriptOutcome {
    const image = this.#compiled(chunk, steps);
    if ('error' in image) return image;
    const instance = this.#restore(image, steps - image.steps);
    const error = this.#runTask(instance, { args: 1, results: 0 }, lua => {
      task(lua);
      return 0;
    });
    return this.#ended(steps - Math.max(0, instance.exports.fuel.value), error);
  }

  /**
   * Starts a script that pauses periodically. The machine is busy until the script ends.
   *
   * @returns undefined if it has paused; continue with `resume`.
   */
  start(chunk: Chunk, steps: number, task: PausableTask): ScriptOutcome | undefined {
    const image = this.#compiled(chunk, steps);
    this.compileSteps = image.steps;
    if ('error' in image) return image;
    const instance = this.#restore(image, Math.min(steps - image.steps, MAX_STEPS_AT_A_TIME));
    let coroutine = 0;
    const before = instance.exports.fuel.value;
    const error = this.#runTask(instance, { args: 1, results: 1 }, lua => {
      const args = task.prepare(lua);
      coroutine = lua.pushCoroutine(1 + args);
      lua.pauses.begin(coroutine, instance.hookAt, args, lua.version);
      return 1;
    });
    const left = steps - image.steps - (before - Math.max(0, instance.exports.fuel.value));
    if (error !== undefined) return this.#ended(steps - left, error);
    this.#paused = { instance, coroutine, task, stepsAtFirst: steps, steps: left };
    return this.resume();
  }

  /** Resumes the paused script. @returns see `start`. */
  resume(): ScriptOutcome | undefined {
    const paused = this.#paused!;
    const { exports, lua } = paused.instance;
    const given = Math.min(paused.steps, MAX_STEPS_AT_A_TIME);
    lua.pauses.beginSlice(given);
    const ended = this.#proceed(paused);
    paused.steps -= given - Math.max(0, exports.fuel.value);
    if (ended === undefined) return undefined;
    this.#paused = undefined;
    return this.#ended(paused.stepsAtFirst - paused.steps, ended.error);
  }

  /** The steps that the paused script has left. */
  get stepsLeft(): number {
    return this.#paused!.steps;
  }

  /** The memory of the paused script. */
  get memoryBytes(): number {
    return heapBytesOf(this.#paused!.instance);
  }

  /** Takes the remaining steps from the paused script. */
  exhaust(): void {
    this.#paused!.steps = 0;
  }

  /** Ends the paused script as if it had raised this error, which it cannot catch. */
  interrupt(message: string): ScriptOutcome {
    const { instance, coroutine, task, stepsAtFirst, steps } = this.#paused!;
    this.#paused = undefined;
    instance.lua.pauses.beginSlice(MAX_STEPS_AT_A_TIME);
    const error = this.#runTask(instance, { args: 0, results: 0 }, lua => {
      lua.pushText(message);
      lua.moveTo(coroutine, 1);
      lua.pushErrorOf(coroutine);
      task.finish(lua, 'failed');
      return 0;
    });
    return this.#ended(stepsAtFirst - steps, error);
  }

  /** @returns undefined if the script has paused again. */
  #proceed({ instance, coroutine, task }: Paused): Pick<ScriptOutcome, 'error'> | undefined {
    const { exports, lua, main } = instance;
    if (lua.pauses.work !== undefined) {
      const error = this.#runTask(instance, { args: 0, results: 0 }, () => this.#work(lua, coroutine));
      return error === undefined ? undefined : { error };
    }
    try {
      const how = lua.pauses.resume(coroutine);
      lua.coroutine = main;
      if (how === 'paused') return undefined;
      const error = this.#runTask(instance, { args: 0, results: 0 }, () => {
        if (how === 'ended') lua.pushResultOf(coroutine);
        else lua.pushErrorOf(coroutine);
        task.finish(lua, how);
        return 0;
      });
      return { error };
    } catch (trap) {
      return { error: reasonOf(trap, exports) };
    }
  }

  /** Runs one slice of the work that the script waits for. */
  #work(lua: Lua, coroutine: number): 0 {
    const results = lua.pauses.work!();
    if (results === undefined) return 0;
    lua.moveTo(coroutine, results);
    lua.pauses.worked(results);
    return 0;
  }

  #ended(steps: number, error: string | undefined): ScriptOutcome {
    if (this.#instance!.memory.bytes.length > MAX_KEPT_BYTES) this.#discardInstance();
    return { steps, error };
  }

  #discardInstance(): void {
    releaseLua(this.#instance!.exports);
    this.#instance = undefined;
    // These closures would keep its memory alive.
    this.#functions.length = 0;
    this.#task = NO_TASK;
  }

  #compiled(chunk: Chunk, steps: number): CompiledImage | Failure {
    const { id, source } = chunk;
    const known = this.#images.get(id);
    // Compare the sources too, so that a hash collision cannot make replicas diverge.
    const image = known?.source.equals(source) ? known : this.#compile(chunk, Math.min(steps, MAX_STEPS));
    if ('error' in image) return image;
    if (image.steps > steps) return { steps, error: TOO_LONG };
    if (image !== this.#newest && isCacheable(image)) this.#keep(id, image);
    return image;
  }

  #keep(id: string, image: CompiledImage): void {
    this.#evict(id);
    this.#images.set(id, image);
    this.#imagesBytes += sizeOf(image);
    this.#newest = image;
    while (this.#imagesBytes > MAX_IMAGES_BYTES) {
      const [oldestId, oldest] = this.#images.entries().next().value!;
      this.#evict(oldestId);
      freeImage(oldest);
    }
  }

  #evict(id: string): void {
    const image = this.#images.get(id);
    if (image !== undefined) this.#imagesBytes -= sizeOf(image);
    this.#images.delete(id);
  }

  #compile({ source, load = loadScript }: Chunk, steps: number): CompiledImage | Failure {
    if (this.#instance && heapBytesOf(this.#instance) > MAX_HEAP_BEFORE_BYTES) this.#discardInstance();
    const instance = this.#restore(this.#started().first, steps);
    let fault: string | undefined;
    const error = this.#runTask(instance, { args: 0, results: 1 }, lua => {
      fault = load(lua, source);
      return fault === undefined ? 1 : 0;
    });
    const taken = steps - Math.max(0, instance.exports.fuel.value);
    if (fault !== undefined || error !== undefined) return { steps: taken, error: fault ?? error! };
    return { ...instance.memory.capture(), source: ownCopy(source), steps: taken };
  }

  /**
   * Runs a task with the top values as its arguments, and leaves its results on the stack.
   *
   * @returns the error, if it was stopped.
   */
  #runTask(
    { exports, lua, main }: Instance,
    { args, results }: { readonly args: number; readonly results: number },
    task: (lua: Lua) => number,
  ): string | undefined {
    this.#task = () => task(lua);
    try {
      lua.copy(TASK);
      if (args > 0) lua.insert(-1 - args);
      return exports.lua_pcall(main, args, results, 0) === 0 ? undefined : lua.text(-1);
    } catch (error) {
      return reasonOf(error, exports);
    }
  }

  #restore(image: Image, steps: number): Instance {
    const instance = this.#started();
    const { exports, memory, lua, main, stack, functionCount } = instance;
    if (this.#functions.length > functionCount) this.#functions.length = functionCount;
    memory.restore(image);
    if (!isCacheable(image)) freeImage(image);
    exports.fuel.value = MAX_STEPS;
    exports.depth.value = 0;
    exports.stackRestore(stack);
    exports.setTempRet0(0);
    exports.fuel.value = steps;
    lua.coroutine = main;
    lua.maxBufferBytes = DEFAULT_BUFFER_LIMIT;
    return instance;
  }

  #started(): Instance {
    this.#instance ??= this.#start();
    return this.#instance;
  }

  #start(): Instance {
    const functions = this.#functions;
    functions.length = 0;
    const {
      lua: exports,
      memory,
      hostAt,
      hookAt,
    } = instantiateLua(this.#module, MAX_MEMORY_BYTES, {
      host(coroutine) {
        lua.coroutine = coroutine;
        const results = functions[lua.hostFunction]!(lua);
        // A function that has yielded returns -1.
        return results >= 0 && lua.version >= SINCE.libraryPauses ? lua.pauses.return(coroutine, results) : results;
      },
      hook: coroutine => lua.pauses.check(coroutine),
    });
    exports.fuel.value = MAX_STEPS;
    exports.__wasm_call_ctors();
    exports.emscripten_stack_init();
    const lua = new Lua(exports, memory);
    const main = exports.luaL_newstate();
    lua.coroutine = main;
    const push = (f: HostFunction): void => lua.pushHostFunction(hostAt, functions.push(f) - 1);
    push(() => this.#task());
    exports.luaL_openlibs(main);
    this.#setUp(lua, push);
    assert(lua.top === TASK, 'Cannot start Lua: the stack is not empty');
    const heapAt = exports.emscripten_stack_get_base();
    const stack = exports.stackSave();
    const first = memory.captureBase(exports.emscripten_stack_get_end(), heapAt);
    return { exports, memory, hookAt, heapAt, lua, main, stack, first, functionCount: functions.length };
  }
}

function loadScript(lua: Lua, source: Uint8Array): string | undefined {
  return lua.load(source, '@user_script');
}

/** Why the meter stopped a script. @throws any other error */
function reasonOf(error: unknown, { fuel }: LuaExports): string {
  if (!isTrap(error)) throw error;
  return fuel.value < 0 ? TOO_LONG : TOO_DEEP;
}

function heapBytesOf({ memory, heapAt }: Instance): number {
  return memory.bytes.length - heapAt;
}

/** An image that is not cached serves one run. */
function isCacheable(image: Image): boolean {
  return sizeOf(image) <= MAX_IMAGE_BYTES;
}

function sizeOf({ heap }: Image): number {
  return heap.bytes.length;
}
