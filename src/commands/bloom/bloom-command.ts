import { SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { BloomFilter } from '../../types/bloom/bloom-filter.ts';
import type { Meter } from '../../types/dataset/meter.ts';
import { FIRST_ARGUMENT } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';

const DEFAULTS = {
  scope: 'dataset',
  keys: FIRST_ARGUMENT,
  group: 'bf',
  categories: ['bloom'],
  since: '8.0.0',
  complexity: 'O(K) for each item and layer, where K is the number of hash functions',
  logVersion: SINCE.modules,
} as const;

export const BLOOM_READ = { ...DEFAULTS, flags: ['readonly', 'fast'], keyFlags: ['RO', 'access'] } as const;
export const BLOOM_WRITE = { ...DEFAULTS, flags: ['write', 'denyoom'], keyFlags: ['RW', 'access', 'update'] } as const;

export const NOT_FOUND = 'ERR not found';

/** The filter in the first argument. @throws CommandError */
export function existingFilter({ args, keys }: DatasetContext, meter: Meter): BloomFilter {
  const filter = BloomFilter.open(keys, args[1]!, meter);
  if (filter === undefined) throw new CommandError(NOT_FOUND);
  return filter;
}
