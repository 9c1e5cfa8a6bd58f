import { setTimeout as wait } from 'node:timers/promises';
import { milliseconds } from '../../lib/milliseconds.ts';
import type { Endpoint } from './endpoint.ts';
import { type Reply, type Request, RespConnection, sendRequests } from './resp-client.ts';

const TIMEOUT_MS = 24 * 3_600_000;
const PING_INTERVAL_MS = 5_000;
const MAX_MISSED_PINGS = 6;

/**
 * Like `sendRequests`, for a command that may take hours. A node that stalls, or whose machine loses power, closes no
 * connection, so it must keep responding to `PING` on other connections.
 *
 * @throws as `sendRequests`.
 */
export async function sendLongRequests(
  address: Endpoint,
  requests: readonly Request[],
  pingIntervalMs = PING_INTERVAL_MS,
): Promise<readonly Reply[]> {
  const connection = new RespConnection(address);
  const ended = new AbortController();
  try {
    return await Promise.race([connection.send(requests, TIMEOUT_MS), monitor(address, pingIntervalMs, ended.signal)]);
  } finally {
    ended.abort();
    connection.close();
  }
}

async function monitor(address: Endpoint, intervalMs: number, signal: AbortSignal): Promise<never> {
  await wait(intervalMs, undefined, { signal });
  for (let missed = 0; missed < MAX_MISSED_PINGS;) {
    // An error reply, such as NOAUTH or LOADING, is a response too.
    const ping = sendRequests(address, [['PING']], intervalMs).catch(() => undefined);
    const [replies] = await Promise.all([ping, wait(intervalMs, undefined, { signal })]);
    missed = replies === undefined ? missed + 1 : 0;
  }
  const silence = milliseconds(MAX_MISSED_PINGS * intervalMs);
  throw new Error(`the node has not responded for ${silence}: the command may or may not have run`);
}
