import { describe, expect, inject, it } from 'vitest';
import { hasRedis72 } from '../../commands/redis-process.ts';
import { isLong, SLOW } from '../../support/long.ts';
import { compare } from './compare.ts';

/** A burst of large values still exceeds every queue of a node. With two policies per database, each policy runs once. */
const SIZES = { burstMib: 192, backlogSeconds: 8, catchUpMib: 0, ...(!isLong && { cachePolicies: 2 }) };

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
