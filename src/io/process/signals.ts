/**
 * Signals within this time count as one. On Ctrl-C the terminal signals the whole process group, and npm, which is in
 * that group, forwards the signal again.
 */
const SAME_REQUEST_MS = 500;

/**
 * Calls `stop` at the first SIGTERM, SIGINT or SIGHUP, and `forceStop` at a later one, each with the signal's name.
 *
 * @param stop calls `refuse` if the process keeps running. The next signal then counts as the first.
 * @param ignore signals that another process handles.
 */
export function onStopSignals(
  stop: (signal: string, refuse: () => void) => void,
  forceStop: (signal: string) => void,
  ignore: readonly NodeJS.Signals[] = [],
): void {
  let firstAtMs: number | undefined;
  for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const) {
    process.on(signal, () => {
      if (ignore.includes(signal)) return;
      const nowMs = performance.now();
      if (firstAtMs === undefined) {
        firstAtMs = nowMs;
        stop(signal, () => {
          firstAtMs = undefined;
        });
      } else if (nowMs - firstAtMs > SAME_REQUEST_MS) {
        forceStop(signal);
      }
    });
  }
}
