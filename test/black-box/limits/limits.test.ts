// @module-tag heavy
import { describe, expect, inject, it } from 'vitest';
import { hasRedis72 } from '../../commands/redis-process.ts';
import { isLong, SLOW } from '../../support/long.ts';
import { STRONG } from '../outcome.ts';
import { compare } from './compare.ts';

/** Each eviction policy runs once, and each burst only in the strong database. `quorum-under-load` has leaderless ones. */
const ONCE = { cachePolicies: 2, burstDatabases: [STRONG] };

/** A burst of large values still exceeds every queue of a node. */
const SIZES = { burstMib: 192, backlogSeconds: 8, catchUpMib: 0, ...(!isLong && ONCE) };

describe.runIf(hasRedis72())('At its limits a node behaves as Redis does', SLOW, () => {
  it.each(['full-memory', 'full-cache', 'bursts', 'backlog'] as const)('%s', async name => {
    const { findings, compared } = await compare(name, {
      program: inject('program'),
      nodes: 1,
      hasDisks: true,
      seed: 1,
      sizes: SIZES,
      requestTimeout: '10s',
    });
    expect(findings).toEqual([]);
    expect(compared).toBeGreaterThan(0);
  });
});
