import { describe, expect, it } from 'vitest';
import { SlowLinks } from '../../node/slow-links.ts';
import { SLOW } from '../../support/long.ts';

const BYTES = 70_000;
const keysOf = (count: number): string[] => Array.from({ length: count }, (_, i) => `key:${i}`);
const grow = (key: string): string => `SETBIT ${key} ${8 * BYTES - 1} 1`;
const distinct = (replies: string): string[] => [...new Set(replies.split(/ (?=[-+:])/))];

describe('short commands that write large values, on links of 2 MB/s', () => {
  it.each([0, 1])('wait for the links, so that their client can read them in database %i', SLOW, db => {
    const nodes = new SlowLinks();
    const keys = keysOf(300);
    const client = nodes.client('n2', `SELECT ${db}`);
    const replies = client.pipeline([...keys.map(grow), ...keys.map(key => `STRLEN ${key}`)]);
    expect(distinct(replies)).toEqual([':0', `:${BYTES}`]);
    expect(nodes.peakBytes).toBeLessThan(4 << 20);
  });

  it('do not delay small writes', () => {
    const nodes = new SlowLinks();
    for (const key of keysOf(60)) nodes.client('n2').send(grow(`{slot}${key}`));
    const beforeMs = nodes.nowMs;
    expect(['SETBIT {slot}small 1 1', 'INCR {slot}n'].map(line => nodes.client('n2').call(line))).toEqual([':0', ':1']);
    expect(nodes.nowMs).toBe(beforeMs);
  });

  it('go on without a replica that acknowledges none', () => {
    const nodes = new SlowLinks();
    nodes.bytesPerMs = link => (link.endsWith('n3') ? 0 : 50_000);
    expect(distinct(nodes.client('n2').pipeline(keysOf(200).map(grow)))).toEqual([':0']);
  });
});
