import { beforeEach, describe, expect, it } from 'vitest';
import { MessageType } from '../../src/engine-host/wire/message-type.ts';
import { DiskTable } from '../../src/lib/ports/disk-tables.ts';
import { DigestCheck } from '../../src/mirror/digest-check.ts';
import { MirrorKeyspace } from '../../src/mirror/mirror-keyspace.ts';
import type { StoredState } from '../../src/mirror/replica-state.ts';
import { EVENTUAL, MIRROR } from '../dynamo/test-network.ts';
import { Client } from '../node/linked-nodes.ts';
import { type Envelope, type Nodes, STORE, three } from '../node/test-nodes.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';

const ON_DISK = { keyspaces: [EVENTUAL, { ...MIRROR, durability: 'sync' as const }] };
const SUMMARY = String.fromCharCode(DiskTable.mirrorSummary, MIRROR.db);
const NAMES = ['n1', 'n2', 'n3'];

let nodes: Nodes;

function call(name: string, line: string): string {
  const client = new Client(nodes, name);
  client.call('SELECT 2');
  return client.call(line);
}

const onAll = (line: string): string[] => NAMES.map(name => call(name, line));

const isOfMirror = ({ bytes }: Envelope): boolean => bytes[0] === MessageType.mirror;

function damage(name: string, keySuffix: string): void {
  const store = nodes.drives.get(name)!.store(STORE);
  store.damage([...store.entries.keys()].findLast(key => key.endsWith(keySuffix))!);
}

/** Kills and restarts n1. @param damaged the key suffix of an entry to corrupt in between. */
function restart(damaged?: string, waitMs = 1_000): void {
  nodes.kill('n1');
  if (damaged !== undefined) damage('n1', damaged);
  nodes.advance(1_000);
  nodes.add('n1', ON_DISK);
  for (const name of nodes.nodes.keys()) if (name !== 'n1') nodes.link('n1', name);
  nodes.advance(waitMs);
}

function heal(): void {
  nodes.lost = () => false;
  nodes.advance(10_000);
}

describe('A node of a mirror keyspace whose disk has damaged an entry', () => {
  beforeEach(() => {
    nodes = three(ON_DISK);
    call('n1', 'HSET cart pears 2 plums 3');
    nodes.advance(1_000);
  });

  it('gets it back from another node, and keeps it', () => {
    restart('plums');
    expect(call('n1', 'HMGET cart pears plums')).toBe('*2 $1 2 $1 3');
    nodes.lost = isOfMirror;
    restart();
    expect(call('n1', 'HMGET cart pears plums')).toBe('*2 $1 2 $1 3');
  });

  it('would lack it if it believed its summary vector (planted bug)', () => {
    const { restore } = MirrorKeyspace.prototype;
    plant(MirrorKeyspace.prototype, 'restore', {
      value(this: MirrorKeyspace, stored: StoredState): void {
        restore.call(this, { ...stored, coverage: 'complete' });
      },
    });
    plant(DigestCheck.prototype, 'receive', { value: () => {} });
    restart('plums');
    expect(call('n1', 'HMGET cart pears plums')).toBe('*2 $1 2 $-1');
  });

  it('returns LOADING until then, also after another restart', SLOW, () => {
    nodes.lost = isOfMirror;
    restart('plums');
    expect(call('n1', 'HGET cart plums')).toMatch(/^-LOADING/);
    restart();
    expect(call('n1', 'HGET cart plums')).toMatch(/^-LOADING/);
    heal();
    expect(call('n1', 'HGET cart plums')).toBe('$1 3');
  });

  it.each([
    ['a record', 'plums'],
    ['its summary vector', SUMMARY],
  ])('keeps the writes that only it had, and sends them, if that was %s', SLOW, (_, damaged) => {
    nodes.lost = isOfMirror;
    call('n1', 'HSET cart figs 4');
    call('n1', 'HDEL cart pears');
    restart(damaged);
    restart();
    heal();
    expect(onAll('HMGET cart pears plums figs')).toEqual(Array(3).fill('*3 $-1 $1 3 $1 4'));
  });

  it.each([
    ['it has missed', 'n2'],
    ['only it has', 'n1'],
  ])('keeps a counter apart from its predecessor before a flush that %s', SLOW, (_, writer) => {
    call('n1', 'SET visits 5');
    nodes.advance(1_000);
    nodes.lost = envelope => isOfMirror(envelope) && [envelope.from, envelope.to].includes('n1');
    for (const line of ['FLUSHDB', 'INCR visits', 'EXPIRE visits 100', 'HSET cart plums 3']) call(writer, line);
    restart('plums');
    heal();
    expect(onAll('GET visits')).toEqual(Array(3).fill('$1 1'));
    expect(call('n1', 'PERSIST visits')).toBe(':1');
  });

  it('gets it from a node that has lost another entry at the same time', SLOW, () => {
    nodes.kill('n3');
    nodes.kill('n2');
    damage('n2', 'pears');
    nodes.add('n2', ON_DISK);
    restart('plums', 30_000);
    for (const name of ['n1', 'n2']) expect(call(name, 'HMGET cart pears plums')).toBe('*2 $1 2 $1 3');
  });

  it('stops querying when all have responded, although a client waits', () => {
    nodes.lost = isOfMirror;
    call('n1', 'HSET cart figs 4');
    restart('plums', 20);
    nodes.lost = () => false;
    nodes.areSlow = true;
    expect(call('n1', 'HGET cart plums')).toBe('$1 3');
  });

  it('gets it from the only node that has it', () => {
    nodes.lost = envelope => isOfMirror(envelope) && [envelope.from, envelope.to].includes('n3');
    call('n1', 'HSET cart figs 4');
    nodes.advance(1_000);
    nodes.lost = envelope => isOfMirror(envelope) && [envelope.from, envelope.to].includes('n2');
    restart('figs');
    nodes.advance(3_000);
    heal();
    expect(onAll('HGET cart figs')).toEqual(Array(3).fill('$1 4'));
  });

  it('agrees with the others on the version before, if no other node had it', () => {
    nodes.lost = isOfMirror;
    call('n1', 'HSET cart plums 5');
    restart('plums');
    heal();
    expect(onAll('HGET cart plums')).toEqual(Array(3).fill('$1 3'));
  });

  it('continues without it if all others are dead, and gets it when one is back', SLOW, () => {
    nodes.kill('n2');
    nodes.kill('n3');
    restart('plums');
    nodes.advance(30_000);
    expect(call('n1', 'HMGET cart pears plums')).toBe('*2 $1 2 $-1');
    nodes.add('n2', ON_DISK);
    nodes.link('n1', 'n2');
    nodes.advance(30_000);
    expect(call('n1', 'HGET cart plums')).toBe('$1 3');
  });
});
