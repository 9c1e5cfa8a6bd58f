import { describe, expect, it } from 'vitest';
import type { Client } from '../../node/linked-nodes.ts';
import { SlowLinks } from '../../node/slow-links.ts';

function keyAt(nodes: SlowLinks, name: string, prefix: string): string {
  return Array.from({ length: 50 }, (_, i) => `${prefix}${i}`).find(key => nodes.ownersOf(key)[0] === name)!;
}

function set(client: Client, key: string, bytes: number, fill: string): void {
  client.session.execute([Buffer.from('SET'), Buffer.from(key), Buffer.alloc(bytes, fill)]);
  client.session.endPipeline();
}

describe('while a value of n1 takes 1.5 s to reach its replicas', () => {
  function congested(before: (nodes: SlowLinks) => void = () => {}): SlowLinks {
    const nodes = new SlowLinks();
    before(nodes);
    nodes.advance(200);
    set(nodes.client('n1'), keyAt(nodes, 'n1', 'large'), 3_000_000, 'x');
    nodes.advance(20);
    return nodes;
  }

  it('a quorum write to a string of 20 kB does not wait', () => {
    const nodes = congested(each => set(each.client('n1', 'SELECT 1'), keyAt(each, 'n1', 'k'), 20_000, 'a'));
    const beforeMs = nodes.nowMs;
    expect(nodes.client('n1', 'SELECT 1').call(`EXPIRE ${keyAt(nodes, 'n1', 'k')} 100`)).toBe(':1');
    expect(nodes.nowMs).toBe(beforeMs);
  });

  it.each([
    [1, 'n1'],
    [0, 'n2'],
  ])('a write of 100 kB in database %i, which %s decides, waits and succeeds', (db, owner) => {
    const nodes = congested();
    const client = nodes.client('n1', `SELECT ${db}`);
    set(client, keyAt(nodes, owner, 'k'), 100_000, 'a');
    nodes.advance(2_500);
    expect(client.received()).toBe('+OK');
  });

  it('writes to small keys succeed although n1 is stopping', () => {
    const nodes = congested();
    nodes.node('n1').beginShutdown();
    expect(nodes.client('n2').call(`INCR ${keyAt(nodes, 'n1', 'k')}`)).toBe(':1');
  });
});

it('another client of the same node reads a long value once it is acknowledged', () => {
  const nodes = new SlowLinks();
  const key = keyAt(nodes, 'n2', 'k');
  const [writer, reader] = [nodes.client('n1'), nodes.client('n1')];
  writer.call(`SET ${key} old`);
  set(writer, key, 100_000, 'a');
  nodes.advanceUntil(() => !writer.session.isWaiting);
  expect([writer.received(), reader.call(`STRLEN ${key}`)]).toEqual(['+OK', ':100000']);
});
