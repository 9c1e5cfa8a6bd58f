import { describe, expect, it, vi } from 'vitest';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import type { EvictionPolicy } from '../../../src/protocol/redis/eviction-policy.ts';
import { storedKeyspace } from '../../../src/sim/checkers/stored-keyspace.ts';
import type { Client } from '../../node/linked-nodes.ts';
import { CrdtNodes, plain } from '../../records/crdt/crdt-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { EVENTUAL, MIRROR } from '../test-network.ts';
import { keysUpTo, resume, tokenOf, valuesOf, whileLosing } from './session-nodes.ts';

const KEYS = keysUpTo(40);
const FILLER = 'x'.repeat(4_000);

function limited(evictionPolicy: EvictionPolicy): CrdtNodes {
  const keyspaces = [EVENTUAL, MIRROR].map(policy => ({ ...policy, maxMemoryBytes: 1 << 20, evictionPolicy }));
  return new CrdtNodes(3, { keyspaces });
}

function setAll(nodes: CrdtNodes, client: Client, value: string): void {
  for (const key of KEYS) expect(client.call(`SET ${key} ${value} EX 1000`)).toBe('+OK');
  nodes.advance(500);
}

/** Writes twice the limit. @returns the last reply. */
function fill(nodes: CrdtNodes, client: Client): string {
  let reply = '';
  for (let i = 0; i < 500; i++) {
    reply = client.call(`SET filler${i} ${FILLER} EX 2000`);
    if (i % 10 === 0) nodes.advance(20);
  }
  return reply;
}

/** Links n3 again, but loses hints and anti-entropy, so that it must read from witnesses. */
function reconnect(nodes: CrdtNodes): void {
  const { hint, syncOpen } = MessageType;
  nodes.connect('n3');
  nodes.lost = ({ bytes }) => bytes[0] === syncOpen || bytes[0] === hint;
  nodes.advanceUntil(() => nodes.node('n3').cluster!.peers.every(peer => peer.isSelf || peer.isResponsive));
}

function resumeIn(nodes: CrdtNodes, db: number, token: string): Client {
  return nodes.client('n3', `SELECT ${db}`, `COTERIE SESSION ${token}`);
}

describe.each([0, 2])('At maxmemory, a session of database %d', SLOW, db => {
  it('reads its writes and deletions on a node that has missed them', () => {
    const nodes = limited('noeviction');
    const writer = nodes.at('n1', db);
    setAll(nodes, writer, 'old');
    expect(fill(nodes, nodes.at('n1', db))).toMatch(/^-OOM/);
    nodes.disconnect('n3');
    nodes.advance(3_000);
    writer.call(
      `DEL ${keysUpTo(20)
        .map((_, i) => `filler${i}`)
        .join(' ')}`,
    );
    nodes.advance(500);
    setAll(nodes, writer, 'new');
    expect(fill(nodes, nodes.at('n1', db))).toMatch(/^-OOM/);
    writer.call('DEL key0');
    const reader = resumeIn(nodes, db, tokenOf(writer));
    expect(reader.call('GET key1')).toMatch(/^-STALE/);
    reconnect(nodes);
    expect(valuesOf(reader, KEYS)).toEqual(['$-1', 'new']);
    expect(valuesOf(reader, KEYS.slice(1))).toEqual(['new']);
  });

  it('does not come to depend on a write that was refused', () => {
    const nodes = limited('noeviction');
    setAll(nodes, nodes.at('n1', db), 'old');
    fill(nodes, nodes.at('n1', db));
    nodes.advance(1_000);
    const writer = nodes.at('n1', db);
    for (const key of KEYS) expect(writer.call(`SET ${key} ${FILLER}${FILLER}`)).toMatch(/^-OOM/);
    const token = tokenOf(writer);
    nodes.crash('n1');
    expect(valuesOf(resumeIn(nodes, db, token), KEYS)).toEqual(['old']);
  });

  it.each(['allkeys-lru', 'volatile-ttl'] as const)('sees no older value after an eviction by %s', policy => {
    const nodes = limited(policy);
    const writer = nodes.at('n1', db);
    setAll(nodes, writer, 'old');
    nodes.disconnect('n3');
    nodes.advance(3_000);
    // Evicting a short value would free no memory.
    setAll(nodes, writer, FILLER);
    fill(nodes, nodes.at('n1', db));
    const observer = nodes.at('n1', db);
    const evicted = KEYS.filter(key => observer.call(`GET ${key}`) === '$-1');
    expect(evicted.length).toBeGreaterThan(0);
    const readers = [observer, writer].map(client => resumeIn(nodes, db, tokenOf(client)));
    for (const reader of readers) expect(reader.call(`GET ${evicted[0]}`)).toMatch(/^-STALE/);
    reconnect(nodes);
    expect(valuesOf(readers[0]!, evicted)).toEqual(['$-1']);
    for (const value of valuesOf(readers[1]!, KEYS)) expect(['$-1', FILLER]).toContain(value);
  });
});

describe('On a node whose allocator is full', SLOW, () => {
  function withFullN3() {
    const nodes = new CrdtNodes();
    const writer = nodes.client('n1');
    setAll(nodes, writer, 'old');
    const { memory } = storedKeyspace(nodes.node('n3'), 0)!.store;
    const isFull = vi.spyOn(memory, 'hasSpace', 'get').mockReturnValue(false);
    const written = KEYS.filter(key => writer.call(`SET ${key} new`) === '+OK');
    expect(written.length).toBeGreaterThan(10);
    return { nodes, writer, written, isFull };
  }

  it('a session gets no older value, even after deletions and rounds of anti-entropy, and then goes on', () => {
    const { nodes, writer, written, isFull } = withFullN3();
    for (const key of written) writer.call(`DEL {${key}}other`);
    const token = tokenOf(writer);
    for (const ms of [0, 40_000]) {
      nodes.advance(ms);
      for (const value of valuesOf(resume(nodes, 'n3', token), written))
        expect(value).toMatch(/^(new$|-UNAVAILABLE .* no memory)/);
    }
    isFull.mockRestore();
    expect(valuesOf(resume(nodes, 'n3', token), written)).toEqual(['new']);
  });

  it('a later token still has the writes that the node has rejected', () => {
    const { nodes, writer, written, isFull } = withFullN3();
    nodes.advance(40_000);
    const token = tokenOf(writer);
    isFull.mockRestore();
    const reader = resume(nodes, 'n3', token);
    const values = whileLosing(
      nodes,
      ({ to }) => to === 'n3',
      () => plain(reader.call(`GET ${written[0]}`)),
    );
    expect(values).toMatch(/^-STALE/);
  });
});
