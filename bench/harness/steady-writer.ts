import { setTimeout as sleep } from 'node:timers/promises';
import { RespConnection, throwOnError } from '../../src/tools/redis-client/resp-client.ts';

const INTERVAL_MS = 50;
const TIMEOUT_MS = 600_000;

/** Writes one key again and again during some work. @returns the longest wait in milliseconds. @throws an error reply. */
export async function longestWaitDuring(port: number, work: () => Promise<unknown>): Promise<number> {
  const connection = new RespConnection({ host: '127.0.0.1', port });
  let [longestMs, isDone] = [0, false];
  const write = async (): Promise<void> => {
    for (; !isDone; await sleep(INTERVAL_MS)) {
      const startMs = performance.now();
      throwOnError(await connection.send([['SET', 'bench:first', 'write']], TIMEOUT_MS));
      longestMs = Math.max(longestMs, performance.now() - startMs);
    }
  };
  const stop = (): void => {
    isDone = true;
  };
  await Promise.all([work().finally(stop), write()]).finally(() => connection.close());
  return longestMs;
}
