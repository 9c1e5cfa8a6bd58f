import type { Node } from '../../node/node.ts';
import { TickPacer } from '../../node/tick-pacer.ts';
import { SYSTEM_CLOCK } from './system-ports.ts';

/** A tick that is this late is reported to the failure detector as event-loop lag. */
const REPORTED_LAG_MS = 100;

/** Calls the node's `tick` at the intervals that a `TickPacer` chooses. */
export function startTicking(beforeEach: (nowMs: number, lagMs: number) => void, node: Node): { stop(): void } {
  let lastMs = SYSTEM_CLOCK.monotonicMs();
  const pacer = new TickPacer(node, lastMs);
  // The first tick is due at once, because it bootstraps a single node.
  let timer = setTimeout(tick, 0, 0);
  return { stop: () => clearTimeout(timer) };

  function schedule(nowMs: number): NodeJS.Timeout {
    const intervalMs = pacer.nextIntervalMs(nowMs);
    return setTimeout(tick, intervalMs, intervalMs);
  }

  function tick(intervalMs: number): void {
    const nowMs = SYSTEM_CLOCK.monotonicMs();
    timer = schedule(nowMs);
    const lagMs = nowMs - lastMs - intervalMs;
    lastMs = nowMs;
    if (lagMs >= REPORTED_LAG_MS) node.observeLag(lagMs);
    beforeEach(nowMs, lagMs);
    // Deferred past socket I/O, so that what has arrived during a stall is read, as far as `ReadPacer` allows, before
    // the tick checks timeouts.
    setImmediate(() => node.tick());
  }
}
