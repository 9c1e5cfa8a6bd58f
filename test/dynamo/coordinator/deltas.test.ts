import { describe, expect, it } from 'vitest';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import { SlowLinks } from '../../node/slow-links.ts';
import { asRelease080 } from '../../node/test-nodes.ts';

const BYTES = 200_000;

describe.each([0, 1])('a change to a large string in database %i', db => {
  function cluster(areOutdated = false) {
    const nodes = areOutdated ? asRelease080(() => new SlowLinks()) : new SlowLinks();
    nodes.bytesPerMs = () => 50_000;
    const owners = nodes.ownersOf('k') as [string, string, string];
    const at = (name: string) => nodes.client(name, `SELECT ${db}`);
    at(owners[0]).call(`SETRANGE k ${BYTES - 1} x`);
    nodes.advance(100);
    nodes.sentBytes = 0;
    /** The distinct values in the three stores. */
    const stored = (): readonly string[] =>
      [...new Set(owners.map(name => nodes.valueAt(name, db, 'k')?.toString('latin1')))].map(String);
    return { nodes, owners, at, stored };
  }

  it('travels without the rest of the value', () => {
    const { nodes, owners, at, stored } = cluster();
    const script = `EVAL "for i = 1, 7 do redis.call('setbit', KEYS[1], i * 200000, 1) end redis.call('incr', KEYS[2])" 2 k {k}n`;
    for (const line of ['SETBIT k 9 1', 'APPEND k tail', 'SETRANGE k 300000 far', 'EXPIRE k 100', script])
      expect(at(owners[1]).call(line)).not.toMatch(/^-/);
    nodes.advance(100);
    expect(nodes.sentBytes).toBeLessThan(10_000);
    expect(stored().map(value => [value.length, value.slice(BYTES - 1, BYTES + 4)])).toEqual([[300_003, 'xtail']]);
    expect(at(owners[2]).call('BITCOUNT k')).toBe(':38');
  });

  it('causes no read repair while it is replicated', () => {
    const { nodes, owners, at, stored } = cluster();
    const clients = Array.from({ length: 12 }, (_, i) => at(owners[i % 3]!));
    for (let round = 0; round < 3; round++) {
      for (const [i, client] of clients.entries()) client.send(`SETBIT k ${12 * round + i} 1`);
      nodes.advance(60);
      expect(new Set(clients.map(client => client.received()))).toEqual(new Set([':0']));
    }
    expect(nodes.sentBytes).toBeLessThan(BYTES);
    expect(at(owners[0]).call('INFO everything')).toMatch(/(?=.*\bblocking_repairs:0)(?=.*\bread_repairs:0)/s);
    expect(stored()).toHaveLength(1);
  });

  it('does not overtake the value that it changes', () => {
    const { nodes, owners, at, stored } = cluster();
    nodes.bytesPerMs = link => (link.endsWith(owners[2]) ? 2_000 : 50_000);
    const multi = ['MULTI', 'SETBIT k 1 0', 'INCR {k}n', 'EXEC'];
    at(owners[0]).pipeline([`SET k ${'y'.repeat(BYTES)}`, 'SETBIT k 0 1', ...multi]);
    nodes.advance(400);
    expect([stored().length, Math.round(nodes.sentBytes / BYTES)]).toEqual([1, 2]);
  });

  it('reaches replicas that lack the version before it as a whole, but not once for each delta', () => {
    const { nodes, owners, at, stored } = cluster();
    const { lost } = nodes;
    nodes.lost = envelope => envelope.bytes[0] === MessageType.replicateDelta || lost(envelope);
    at(owners[0]).pipeline(['COTERIE CONSISTENCY READ 1 WRITE 1', 'SETBIT k 0 1']);
    nodes.lost = lost;
    const clients = Array.from({ length: 5 }, () => at(owners[0]));
    for (const [i, client] of clients.entries()) client.send(`SETBIT k ${i + 1} 1`);
    nodes.advance(400);
    expect(new Set(clients.map(client => client.received()))).toEqual(new Set([':0']));
    // A hint for each replica, and the last write if it waits for them.
    expect([stored().map(value => value[0]), Math.round(nodes.sentBytes / BYTES)]).toEqual([
      ['\xfc'],
      db === 0 ? 2 : 4,
    ]);
  });

  it('is sent whole in a cluster with a node of 0.8.0', () => {
    const { nodes, owners, at, stored } = cluster(true);
    at(owners[0]).call('SETBIT k 9 1');
    nodes.advance(100);
    expect([stored().length, Math.round(nodes.sentBytes / BYTES)]).toEqual([1, 2]);
  });
});
