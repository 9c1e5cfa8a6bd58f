import { expect, it, onTestFinished, vi } from 'vitest';
import type { Applier } from '../../../src/tools/follow/applier.ts';
import { reportStatus } from '../../../src/tools/follow/follow-status.ts';
import type { Follower } from '../../../src/tools/follow/follower.ts';

it('reports the received writes that are still to be applied after the source is gone', () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const history = { receivedOffset: 900, appliedOffset: 200, stream: { byteLength: 0 } };
  const applier = { writes: 0, isReading: false };
  const lines: string[] = [];
  const stop = reportStatus(
    { history, isConnected: false } as Follower,
    applier as Applier,
    () => false,
    line => lines.push(line),
  );
  vi.advanceTimersToNextTimer();
  // The rest is an incomplete command.
  history.appliedOffset = 890;
  applier.isReading = true;
  vi.advanceTimersToNextTimer();
  stop();
  expect(lines).toEqual(['draining: disconnected, 700 received bytes to apply', 'disconnected: the lag is unknown']);
});
