import { megabytes } from '../progress.ts';
import type { Applier } from './applier.ts';
import type { Follower } from './follower.ts';

const SAMPLE_MS = 1_000;
/** An unchanged state is printed again after this many samples. */
const REPEAT_SAMPLES = 5;

/** Prints the progress and the lag of a follower. @returns a function that stops it. */
export function reportStatus(
  follower: Follower,
  applier: Applier,
  isCuttingOver: () => boolean,
  print: (line: string) => void,
): () => void {
  let last = { state: '', samples: 0, writes: 0, receivedOffset: 0, atMs: performance.now() };
  const timer = setInterval(() => {
    const { history, isConnected, snapshotBytes } = follower;
    const { writes, importer } = applier;
    const { receivedOffset = 0, appliedOffset } = history ?? {};
    const atMs = performance.now();
    const rate = Math.round((1_000 * (writes - last.writes)) / (atMs - last.atMs));
    const lag = `lag ${receivedOffset - (appliedOffset ?? 0)} bytes, ${rate} writes/s`;
    const advice = isCuttingOver()
      ? 'waiting for the writes to stop'
      : 'to cut over, stop the writers and press Ctrl-C';
    let [state, details] = ['in sync', `${lag}; ${advice}`];
    if (snapshotBytes !== undefined) [state, details] = ['receiving', `${megabytes(snapshotBytes)} MB of a snapshot`];
    else if (history === undefined) [state, details] = ['connecting', 'waiting for the source'];
    else if (appliedOffset === undefined)
      [state, details] = [
        'loading',
        `${importer?.seen ?? 0} keys, ${receivedOffset - history.startOffset} bytes of later writes`,
      ];
    // If the source is gone, a pause would lose what has only been received.
    else if (!isConnected && (history.stream.byteLength > 0 || !applier.isReading))
      [state, details] = ['draining', `disconnected, ${receivedOffset - appliedOffset} received bytes to apply`];
    else if (!isConnected) [state, details] = ['disconnected', 'the lag is unknown'];
    // In sync means that the cluster has everything that had arrived by the previous sample.
    else if (appliedOffset < last.receivedOffset) [state, details] = ['catching up', lag];
    const samples = state === last.state ? last.samples + 1 : 0;
    if (samples % REPEAT_SAMPLES === 0) print(`${state}: ${details}`);
    last = { state, samples, writes, receivedOffset, atMs };
  }, SAMPLE_MS);
  return () => clearInterval(timer);
}
