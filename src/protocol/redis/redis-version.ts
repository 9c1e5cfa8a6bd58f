import { SINCE } from './log-version.ts';

/** The version of Redis whose commands Coterie has, shown by `INFO` and `HELLO`. */
export const REDIS_VERSION = '8.8.0';

/** The version of Redis that a script sees in a log entry of this version. */
export function redisVersionIn(logVersion: number): string {
  if (isRedis88(logVersion)) return REDIS_VERSION;
  return isRedis72(logVersion) ? '7.2.11' : '7.0.15';
}

/** Whether older commands have the options that Redis has added up to 8.8 in this log version. */
export function isRedis88(logVersion: number): boolean {
  return logVersion >= SINCE.redis88;
}

/** Whether commands have the effects and replies of Redis 7.2 in this log version, or else those of Redis 7.0. */
export function isRedis72(logVersion: number): boolean {
  return logVersion >= SINCE.redis72;
}

/**
 * The kind of server that `INFO` and `HELLO` report. In the default view it is not `cluster`, although the CLUSTER commands
 * work: clients that see `cluster` (StackExchange.Redis) stop offering SELECT, which works here.
 */
export function redisMode({ isSentinel }: { readonly isSentinel: boolean }, isClusterEndpoint: boolean): string {
  if (isSentinel) return 'sentinel';
  return isClusterEndpoint ? 'cluster' : 'standalone';
}
