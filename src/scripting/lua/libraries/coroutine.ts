import type { HostFunction } from '../machine.ts';

/**
 * Overrides in `coroutine` that hide that a pausable script itself runs in a coroutine. As in Redis, it appears to run
 * outside any.
 */
export const COROUTINE: Readonly<Record<string, HostFunction>> = {
  running(lua) {
    if (lua.pauses.isScript(lua.coroutine)) return 0;
    lua.pushRunning();
    return 1;
  },
  yield(lua) {
    if (!lua.pauses.isScript(lua.coroutine)) return lua.yield(lua.top);
    lua.pushText('attempt to yield across metamethod/C-call boundary');
    return lua.raise();
  },
};
