import { describe, expect, it } from 'vitest';
import { Histogram, quantileMicros } from '../../../src/lib/histogram.ts';
import { SLOW } from '../../support/long.ts';
import { LinkedNodes } from '../linked-nodes.ts';

describe('A histogram', () => {
  it.each([
    [0, 0],
    [0.001, 0],
    [0.0011, 1],
    [0.002, 1],
    [1.024, 10],
    [1.025, 11],
    [16_777.216, 24],
    [1e9, 25],
  ])('counts %d ms in bucket %d', (ms, bucket) => {
    const histogram = new Histogram();
    histogram.add(ms);
    expect(histogram.counts.indexOf(1)).toBe(bucket);
  });

  it('estimates a quantile within its bucket', () => {
    const histogram = new Histogram();
    expect(quantileMicros(histogram.counts, 0.5)).toBeUndefined();
    for (const ms of [0.003, 0.003, 0.003, 0.003, 0.1]) histogram.add(ms);
    expect([0.4, 0.8, 0.9].map(part => quantileMicros(histogram.counts, part))).toEqual([3, 4, 96]);
  });
});

describe('The latencies of commands', () => {
  it('count every call, although few are timed under load', () => {
    const nodes = new LinkedNodes();
    const client = nodes.client('n1');
    const beforeMs = nodes.nowMs;
    nodes.msALook = 0.003;
    for (let i = 0; i < 10_000; i++) client.send('PING');
    expect((nodes.nowMs - beforeMs) / nodes.msALook).toBeLessThan(500);
    client.received();
    expect(client.call('LATENCY HISTOGRAM ping')).toBe('*2 $4 ping *4 $5 calls :10000 $14 histogram_usec *2 :4 :10000');
    expect(client.call('INFO commandstats')).toContain('cmdstat_ping:calls=10000,usec=30000,usec_per_call=3.00');
    expect(client.call('INFO latencystats')).toContain('latency_percentiles_usec_ping:p50=3.000,p99=3.980');
    expect(client.call('INFO')).not.toContain('cmdstat');
    client.call('CONFIG RESETSTAT');
    expect(client.call('LATENCY HISTOGRAM ping')).toBe('*0');
  });

  it('include the wait for other nodes, but not time spent blocked', () => {
    const nodes = new LinkedNodes();
    const client = nodes.client('n1', 'SELECT 3', 'BLPOP jobs 1');
    nodes.advance(2_000);
    nodes.areSlow = true;
    client.send('SET k v');
    nodes.advance(500);
    const { byCommand } = nodes.nodes.get('n1')!.clients.latencies;
    expect(byCommand.get('blpop')).toMatchObject({ count: 1, sumMs: 0 });
    expect(byCommand.get('set')!.sumMs).toBeGreaterThanOrEqual(20);
    expect(client.call('SLOWLOG GET')).not.toContain('BLPOP');
  });
});

describe('LATENCY', () => {
  it('has the longest spike of each second above its threshold, and the last 160', SLOW, () => {
    const nodes = new LinkedNodes({}, undefined, 1);
    const node = nodes.nodes.get('n1')!;
    const client = nodes.client('n1');
    node.observeLag(900);
    expect(client.call('LATENCY DOCTOR')).toContain('Latency monitoring is disabled');
    client.call('CONFIG SET latency-monitor-threshold 200');
    for (const ms of [150, 500, 300]) node.observeLag(ms);
    expect(client.call('LATENCY HISTORY event-loop')).toBe('*1 *2 :1800000005 :500');
    for (let i = 0; i < 200; i++) {
      nodes.advance(1_000);
      node.observeLag(200 + i);
    }
    expect(client.call('LATENCY LATEST')).toBe('*1 *4 $10 event-loop :1800000205 :399 :500');
    expect(client.call('LATENCY HISTORY event-loop')).toMatch(/^\*160 /);
    expect(client.call('LATENCY GRAPH event-loop')).toMatch(/high 399 ms, low 240 ms.*0 s ago #{60} 399 ms$/s);
    expect(client.call('LATENCY DOCTOR')).toContain('The event loop was blocked');
    expect(['LATENCY RESET command', 'LATENCY RESET', 'LATENCY LATEST'].map(line => client.call(line))).toEqual([
      ':0',
      ':1',
      '*0',
    ]);
  });

  it('reports slow commands, by whether they should take constant time', () => {
    const nodes = new LinkedNodes({}, undefined, 1);
    const client = nodes.client('n1', 'CONFIG SET latency-monitor-threshold 5');
    nodes.msALook = 5;
    for (const line of ['PING', 'COMMAND COUNT']) client.call(line);
    expect(client.call('LATENCY LATEST')).toMatch(/^\*2 \*4 \$12 fast-command .* \$7 command /);
  });
});
