import { describe, expect, it } from 'vitest';
import { TokenBucket } from '../../../src/dynamo/keyspace/token-bucket.ts';

describe('A token bucket', () => {
  it('refills as time passes up to its capacity, from below zero if it was overdrawn', () => {
    const bucket = new TokenBucket(100, 50, 10, 0);
    bucket.refill(200);
    expect(bucket.available).toBe(30);
    bucket.refill(10_000);
    expect(bucket.available).toBe(50);
    bucket.spend(80);
    bucket.refill(10_100);
    expect(bucket.available).toBe(-20);
  });

  it('with an infinite rate stays full when it is refilled twice at the same time', () => {
    const { POSITIVE_INFINITY: capacity } = Number;
    const bucket = new TokenBucket(capacity, capacity, capacity, 0);
    bucket.refill(0);
    bucket.spend(1_000);
    bucket.refill(20);
    bucket.refill(20);
    expect(bucket.available).toBe(capacity);
  });
});
