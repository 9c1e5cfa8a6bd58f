import { SINCE } from './log-version.ts';

/** The version of Redis whose commands Coterie has, shown by `INFO` and `HELLO`. */
export const REDIS_VERSION = '8.8.0';

/** The version of Redis that a script sees in a log entry of this version. */
export function redisVersionIn(logVersion: number): string {
  if (logVersion >= SINCE.redis88) return REDIS_VERSION;
  return logVersion >= SINCE.redis72 ? '7.2.11' : '7.0.15';
}

/**
 * The kind of server that `INFO` and `HELLO` report. In the default view it is not `cluster`, although the CLUSTER commands
 * work: clients that see `cluster` (StackExchange.Redis) stop offering SELECT, which works here.
 */
export function redisMode({ isSentinel }: { readonly isSentinel: boolean }, isClusterEndpoint: boolean): string {
  if (isSentinel) return 'sentinel';
  return isClusterEndpoint ? 'cluster' : 'standalone';
}
