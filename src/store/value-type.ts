/** What a key can have, as `TYPE` names it. */
export type ValueType = 'string' | 'hash' | 'list' | 'set' | 'zset' | 'stream';

/** The types that every kind of keyspace has besides strings: their replicas can merge them. */
export const MERGING_TYPES = ['hash', 'set', 'zset'] as const;
export type MergingType = (typeof MERGING_TYPES)[number];

/** In the words of Redis 7. */
export const WRONG_TYPE = 'WRONGTYPE Operation against a key holding the wrong kind of value';
