import { REDIS_TUNING, RUNTIME_NUMBERS } from '../../protocol/redis/tuning-settings.ts';
import { isOfRedis } from './translate.ts';

const INT_MAX = 2 ** 31 - 1;

/** The ranges of Redis 7.2 that are narrower than Coterie's, and not 0 to `INT_MAX`. */
const RANGES: Readonly<Record<string, readonly [number, number]>> = {
  'active-defrag-cycle-max': [1, 99],
  'active-defrag-cycle-min': [1, 99],
  'active-defrag-ignore-bytes': [1, Number.MAX_SAFE_INTEGER],
  'active-defrag-max-scan-fields': [1, Number.MAX_SAFE_INTEGER],
  'active-defrag-threshold-lower': [0, 1000],
  'active-defrag-threshold-upper': [0, 1000],
  'active-expire-effort': [1, 10],
  'client-query-buffer-limit': [1 << 20, Number.MAX_SAFE_INTEGER],
  'io-threads': [1, 128],
  'list-max-listpack-size': [-INT_MAX, INT_MAX],
  'list-max-ziplist-size': [-INT_MAX, INT_MAX],
  'maxmemory-eviction-tenacity': [0, 100],
  'maxmemory-samples': [1, 64],
  'repl-backlog-size': [1, Number.MAX_SAFE_INTEGER],
  'repl-ping-replica-period': [1, INT_MAX],
  'repl-ping-slave-period': [1, INT_MAX],
  'repl-timeout': [1, INT_MAX],
};

/** Coterie stores these values without checking them as Redis does. */
const UNCHECKED = [
  'cluster-announce-human-nodename',
  'ignore-warnings',
  'latency-tracking-info-percentiles',
  'locale-collate',
  'oom-score-adj-values',
  'proc-title-template',
  'tls-dh-params-file',
];

/** Whether Redis 7.2 is known to start with this directive, given that Coterie accepts its value. */
export function redisAccepts(name: string, [value = '']: readonly string[]): boolean {
  if (!isOfRedis(name) || UNCHECKED.includes(name)) return false;
  if (name === 'repl-diskless-load') return !value.startsWith('flush');
  const isNumber = /^-?\d+$/.test(value) && !Object.hasOwn(RUNTIME_NUMBERS, name);
  const range = RANGES[name] ?? (isNumber && REDIS_TUNING.has(name) ? [0, INT_MAX] : undefined);
  return range === undefined || (Number(value) >= range[0] && Number(value) <= range[1]);
}
