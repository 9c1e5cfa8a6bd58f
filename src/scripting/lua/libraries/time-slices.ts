import type { Steps } from '../../../lib/steps.ts';
import { SINCE } from '../../../protocol/redis/log-version.ts';
import { REGISTRY } from '../lua.ts';
import type { LuaStack } from '../lua-stack.ts';
import { STEPS_BEFORE_PAUSE } from '../pauses.ts';

/** Whether the function should yield now. */
export type IsDue = () => boolean;

/**
 * A generator that yields undefined to pause, or another task to call it and get its result. Such calls use no
 * JavaScript stack, which a deep table inside many nested `pcall`s would overflow.
 */
export interface Task<T = void> extends Generator<Task<unknown> | undefined, T, unknown> {}

/** The remaining work for a value: one task for a table's elements, none for a scalar. */
export type Work = readonly Task[];
export const NO_WORK: Work = [];

/** The limit on a function's stack size (`LUAI_MAXCSTACK`). */
const MAX_STACK = 8_000;
/** The number of values that a function may push after a pause without reserving space. */
const SPARE_VALUES = 3;
/** The registry key for the stack of the paused function. A script has at most one. */
const SAVED_STACK = 'paused stack';

const NEVER: IsDue = () => false;

/**
 * Runs a library function whose work grows with its argument, such as `cjson.encode`, in time slices.
 *
 * The first slice runs in the script's coroutine, and most calls finish there. Later slices run in the main coroutine
 * while the script waits, each on a copy of the function's stack. An error in one of them ends the script, and lacks
 * the line number. No script could have caught it: a function cannot pause inside `pcall`.
 *
 * @param start returns the task, which yields when `isDue` is true, and returns its number of results.
 * @returns what the host function returns to Lua.
 */
export function runInSlices(lua: LuaStack, start: (isDue: IsDue) => Task<number>): number {
  const { coroutine, pauses } = lua;
  const mayPause = lua.version >= SINCE.libraryPauses && pauses.arePossible(coroutine);
  let dueAt = pauses.stepsInSlice + STEPS_BEFORE_PAUSE;
  const work = slicesOf(start(mayPause ? () => pauses.stepsInSlice >= dueAt : NEVER));
  const first = work.next();
  if (first.done) return first.value;
  dueAt = STEPS_BEFORE_PAUSE;
  let saved = saveStack(lua);
  // Reserve space for the results. A waiting coroutine must not grow, because nothing would catch an out-of-memory
  // error.
  lua.reserve(MAX_STACK);
  return pauses.wait(coroutine, () => {
    restoreStack(lua, saved);
    const slice = work.next();
    if (slice.done) return slice.value;
    saved = saveStack(lua);
    return undefined;
  });
}

/** Runs a task and its subtasks on an explicit stack. */
function* slicesOf<T>(root: Task<T>): Steps<T> {
  const tasks: Task<unknown>[] = [root];
  let result: unknown;
  while (tasks.length > 0) {
    const { done, value } = tasks.at(-1)!.next(result);
    result = done ? value : undefined;
    if (done) tasks.pop();
    else if (value === undefined) yield;
    else tasks.push(value);
  }
  return result as T;
}

/** Moves the whole stack, which must not be empty, into the registry. @returns its size. */
function saveStack(lua: LuaStack): number {
  const { top } = lua;
  reserve(lua, 2);
  lua.newTable(top);
  lua.insert(1);
  for (let i = top; i >= 1; i--) lua.setElement(1, i);
  lua.setField(REGISTRY, SAVED_STACK);
  return top;
}

function restoreStack(lua: LuaStack, count: number): void {
  lua.top = 0;
  reserve(lua, count + SPARE_VALUES);
  lua.pushField(REGISTRY, SAVED_STACK);
  // Clear the registry entry, so that the values can be garbage-collected.
  lua.pushNil();
  lua.setField(REGISTRY, SAVED_STACK);
  for (let i = 2; i <= count; i++) lua.pushElement(1, i);
  // The first value replaces the table.
  lua.pushElement(1, 1);
  lua.replace(1);
}

function reserve(lua: LuaStack, values: number): void {
  if (!lua.reserve(values)) lua.fail('stack overflow');
}
