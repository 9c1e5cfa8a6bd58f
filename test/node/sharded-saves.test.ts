// @module-tag slow

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { MessageType } from '../../src/engine-host/wire/message-type.ts';
import { DumpStatus, versionOf } from '../../src/node/export/dump-status.ts';
import { type RdbSink, RdbSnapshot } from '../../src/node/export/rdb-snapshot.ts';
import { warningsIn } from '../../src/protocol/rdb/file-warnings.ts';
import { hashTagOf } from '../../src/protocol/redis/slots.ts';
import type { CopyMessage } from '../../src/strong/member/copy-messages.ts';
import { decodeStrong } from '../../src/strong/member/messages.ts';
import { LocalSnapshot } from '../../src/strong/shard/snapshot/shard-snapshot.ts';
import { PageTable } from '../../src/types/collections/pages/page-table.ts';
import { ShardedNodes } from '../strong/shards/sharded-nodes.ts';
import type { Envelope } from './test-nodes.ts';

const NAMES = Array.from({ length: 200 }, (_, i) => `<key${i}>`).sort();

/** An RDB file that a node produces. */
class Save {
  result: string | undefined;
  text = '';
  readonly status = new DumpStatus(undefined, 0);
  readonly #nodes: ShardedNodes;
  readonly #snapshot: RdbSnapshot;
  readonly #slices: (() => void)[] = [];

  constructor(nodes: ShardedNodes, name: string) {
    const keyspaces = [nodes.keyspaceOf(name)];
    const sink: RdbSink = {
      runLater: slice => this.#slices.push(slice),
      begin: copies => {
        this.status.isAt(versionOf(keyspaces, copies), 0);
        return {};
      },
      isFull: () => false,
      write: chunk => (this.text += Buffer.from(chunk).toString('latin1')),
      finish: () => (this.result = 'complete'),
      fail: error => (this.result = String(error)),
      timedOut: () => (this.result = 'timed out'),
    };
    const request = { databases: new Map([[0, 0]]), hasKeys: true, hasFieldExpiry: true };
    this.#nodes = nodes;
    this.#snapshot = new RdbSnapshot(request, keyspaces, sink, { monotonicMs: () => nodes.nowMs, wallMs: () => 0 });
    this.#snapshot.tick(nodes.nowMs);
    nodes.settle();
  }

  finish(): this {
    this.#nodes.advanceUntil(() => {
      this.#snapshot.tick(this.#nodes.nowMs);
      while (this.#slices.length > 0) this.#slices.shift()!();
      return this.result !== undefined;
    });
    return this;
  }

  get names(): readonly string[] {
    return this.text.match(/<key\d+>/g)?.sort() ?? [];
  }
}

function setAll(nodes: ShardedNodes, value: string): void {
  expect(nodes.client('n1').call(`MSET ${NAMES.map(name => `${name} ${value}`).join(' ')}`)).toBe('+OK');
}

/** Two shards on four nodes. `reader` has no replica of the second one, to which `tag` belongs. */
function cluster() {
  const nodes = new ShardedNodes({ shards: 2, replicas: 3 }, 4);
  nodes.advance(20_000);
  setAll(nodes, 'before');
  const { voters, slots } = nodes.keyspaceOf('n1').commands.describeShards().shards[1]!;
  return {
    nodes,
    reader: [...nodes.nodes.keys()].find(name => !voters.includes(name))!,
    tag: hashTagOf(slots[0]!.first),
  };
}

function kindOf({ bytes }: Envelope): CopyMessage['kind'] | undefined {
  const message = bytes[0] === MessageType.strong ? decodeStrong(bytes) : undefined;
  return message?.type === 'copy' ? message.message.kind : undefined;
}

describe('An RDB file from a node that lacks a shard', () => {
  it('has the keys of its beginning, also if the shard is retired before it is read', () => {
    const { nodes, reader, tag } = cluster();
    nodes.client('n1').call(`SADD ${tag} ${Array.from({ length: 1_000 }, (_, i) => `<item${i}>`).join(' ')}`);
    const save = new Save(nodes, reader);
    setAll(nodes, 'after');
    nodes.reshard(1);
    nodes.advance(20_000);
    expect([save.finish().result, save.names, save.text.includes('after')]).toEqual(['complete', NAMES, false]);
    expect(save.text.match(/<item\d+>/g)).toHaveLength(1_000);
  });

  it('names a key of that shard for which Redis would refuse it', () => {
    const { nodes, reader, tag } = cluster();
    nodes.client('n1').call(`JSON.SET ${tag} $ ${'['.repeat(128)}${']'.repeat(128)}`);
    const file = Buffer.from(new Save(nodes, reader).finish().text, 'latin1');
    expect(warningsIn(file)).toEqual([expect.stringContaining(tag)]);
  });

  it('names a stream of that shard that Redis 8.8 would misread, once', () => {
    const { nodes, reader, tag } = cluster();
    for (const length of [16_378, 16_378]) nodes.client('n1').call(`XADD ${tag} * f ${'x'.repeat(length)}`);
    nodes.client('n1').call(`XADD {${tag}}other * f ${'x'.repeat(16_379)}`);
    const file = Buffer.from(new Save(nodes, reader).finish().text, 'latin1');
    expect(warningsIn(file)).toEqual([expect.stringContaining(`would abort when they read the key "${tag}"`)]);
  });

  it('has large collections as they were before a flush', () => {
    const { nodes, reader, tag } = cluster();
    const restore = vi.spyOn(PageTable.prototype, 'restore');
    onTestFinished(() => restore.mockRestore());
    const items = Array.from({ length: 20_000 }, (_, i) => `<item${i}>`);
    const client = nodes.client('n1');
    for (const key of [tag, hashTagOf(0)]) client.call(`RPUSH ${key} ${items.join(' ')}`);
    const save = new Save(nodes, reader);
    for (const key of [tag, hashTagOf(0)]) client.call(`LTRIM ${key} 5000 6000`);
    expect(client.call('FLUSHALL')).toBe('+OK');
    expect(save.finish().text.match(/<item\d+>/g)).toEqual([...items, ...items]);
    // The reader holds no pages.
    expect(restore).not.toHaveBeenCalled();
  });

  it('is known to the node that serves the shard, until it is complete', () => {
    const { nodes, reader } = cluster();
    const isServed = (): boolean =>
      [...nodes.nodes.keys()].some(name => nodes.keyspaceOf(name).copies.hasRemoteReaders);
    const save = new Save(nodes, reader);
    expect(isServed()).toBe(true);
    save.finish();
    nodes.settle();
    expect(isServed()).toBe(false);
  });

  it('survives lost messages, and has the version that the other shard needs', () => {
    const { nodes, reader, tag } = cluster();
    nodes.client('n1', `SETRANGE ${tag}long 500000 end`, `HSET ${tag} f v`, `HEXPIRE ${tag} 1000 FIELDS 1 f`);
    const toLose = new Set<string | undefined>(['open', 'opened', 'read', 'chunk']);
    nodes.lost = envelope => toLose.delete(kindOf(envelope));
    const save = new Save(nodes, reader).finish();
    expect([save.result, save.names, save.text.slice(0, 9), toLose.size]).toEqual(['complete', NAMES, 'REDIS0012', 0]);
  });

  it.each([
    ['opened', /^timed out/],
    ['chunk', /n\d has stopped sending shard \d/],
  ])('fails if no `%s` arrives', (kind, result) => {
    const { nodes, reader } = cluster();
    nodes.lost = envelope => kindOf(envelope) === kind;
    expect(new Save(nodes, reader).finish().result).toMatch(result);
  });

  it('holds no snapshot in a voter after its reader has died', () => {
    const { nodes, reader } = cluster();
    const end = vi.spyOn(LocalSnapshot.prototype, 'end');
    onTestFinished(() => end.mockRestore());
    new Save(nodes, reader);
    nodes.kill(reader);
    expect(end).not.toHaveBeenCalled();
    nodes.advance(16_000);
    expect(end).toHaveBeenCalled();
  });

  it('is outdated by changes in that shard, by its silence, and still after its retirement', () => {
    const { nodes, reader, tag } = cluster();
    const { status } = new Save(nodes, reader).finish();
    const missing = (): number => status.missingChanges(versionOf([nodes.keyspaceOf(reader)]), undefined);
    expect(missing()).toBe(0);
    nodes.lost = envelope => kindOf(envelope) === 'counts';
    nodes.advanceUntil(() => missing() === 1);
    nodes.lost = () => false;
    nodes.client('n1', `SET ${tag} 1`, `SET ${tag} 2`, `DEL ${tag}`);
    nodes.advanceUntil(() => missing() === 3);
    nodes.reshard(1);
    expect(missing()).toBeGreaterThan(0);
  });
});

it.each([
  ['source', 0],
  ['target', 1],
])('an RDB file has each key once if slots move before the snapshot of their %s', (_, late) => {
  const nodes = new ShardedNodes();
  setAll(nodes, 'before');
  const { shards } = nodes.keyspaceOf('n1');
  nodes.beginReshard(2);
  nodes.areSlow = true;
  nodes.advanceUntil(() => shards.map.runs.length > 1);
  const shard = shards.all[late]!;
  const delayed = vi.spyOn(shard, 'snapshot').mockImplementationOnce(() => {});
  const save = new Save(nodes, 'n1');
  const { version } = shards.map;
  nodes.advanceUntil(() => shards.map.version >= version + 6);
  shard.snapshot(delayed.mock.calls[0]![0]);
  expect([save.finish().result, save.names]).toEqual(['complete', NAMES]);
});

it('an RDB file has the writes to a new shard of which the source of its slots has not heard', () => {
  const nodes = new ShardedNodes({ shards: 2 });
  const { shards } = nodes.keyspaceOf('n1');
  const sources = [...nodes.nodes.keys()].map(name => nodes.keyspaceOf(name).shards.get(1)!.group.machine.shard);
  for (const source of sources) {
    const adopt = source.adopt.bind(source);
    vi.spyOn(source, 'adopt').mockImplementation(map => source.map.transfer?.from !== 1 && adopt(map));
  }
  nodes.areSlow = true;
  nodes.beginReshard(4);
  nodes.advanceUntil(() => shards.ownerOf(0).id === 3);
  expect(nodes.client('n1').call(`SET ${hashTagOf(0)} <key1>`)).toBe('+OK');
  vi.spyOn(shards.get(3)!, 'snapshot').mockImplementationOnce(done => done(undefined));
  nodes.lost = envelope => kindOf(envelope) === 'open';
  expect(new Save(nodes, 'n1').finish().names).toEqual(['<key1>']);
});

it('an RDB file is complete while only a part of a Bloom filter has reached its new shard', () => {
  const nodes = new ShardedNodes();
  const { shards } = nodes.keyspaceOf('n1');
  nodes.client('n1', `BF.RESERVE ${hashTagOf(4_000)}<key1> 0.01 3000000`);
  nodes.beginReshard(2);
  nodes.areSlow = true;
  nodes.advanceUntil(() => shards.get(1)?.group.machine.shard.hasPartialKey === true);
  const save = new Save(nodes, 'n1').finish();
  expect([save.result, save.names]).toEqual(['complete', ['<key1>']]);
});

it.each(['changed', 'flushed'])('a save fails, and frees its memory, if the old values of %s keys do not fit', how => {
  const nodes = new ShardedNodes();
  const { workingMemory } = nodes.nodes.get('n1')!;
  setAll(nodes, 'x'.repeat(10_000));
  const save = new Save(nodes, 'n1');
  if (how === 'changed') setAll(nodes, 'after');
  else nodes.client('n1', 'FLUSHDB');
  workingMemory.limits = { totalBytes: 1 << 20, heapBytes: 1 << 19 };
  nodes.advance(200);
  expect(workingMemory.usedBytes).toBe(0);
  expect(save.finish().result).toContain(how === 'changed' ? 'too many keys have changed' : 'was flushed');
});

it('the memory of flushed keys is returned once a save has read them', () => {
  const nodes = new ShardedNodes();
  const reservedBytes = (): number => nodes.keyspaceOf('n1').describe().reservedBytes;
  setAll(nodes, 'x'.repeat(50_000));
  const save = new Save(nodes, 'n1');
  nodes.client('n1', 'FLUSHALL');
  nodes.advance(200);
  expect(reservedBytes()).toBeGreaterThan(50_000 * NAMES.length);
  expect(save.finish().names).toEqual(NAMES);
  nodes.advance(200);
  expect(reservedBytes()).toBeLessThan(5_000 * NAMES.length);
});
