import { describe, expect, it, vi } from 'vitest';
import { CollectionCache } from '../../../src/records/crdt/collection-cache.ts';
import { storedKeyspace } from '../../../src/sim/checkers/stored-keyspace.ts';
import { Prefetcher } from '../../../src/storage/prefetcher.ts';
import { EVENTUAL } from '../../dynamo/test-network.ts';
import { CrdtNodes, plain } from './crdt-nodes.ts';

const { db } = EVENTUAL;

describe('The cache of collections', () => {
  it('follows replicated writes without loading the collection again', () => {
    const nodes = new CrdtNodes();
    nodes.at('n1', db).call('HSET h a 1');
    nodes.replies(db, 'HGET h a');
    const keep = vi.spyOn(CollectionCache.prototype, 'keep');
    nodes.at('n1', db).call('HSET h a 2');
    expect(nodes.replies(db, 'HGET h a')).toEqual(['2']);
    expect(keep).not.toHaveBeenCalled();
  });

  it('frees a collection that replicated deletions have emptied', () => {
    const nodes = new CrdtNodes();
    nodes.at('n1', db).call('HSET h a 1');
    nodes.replies(db, 'HGET h a');
    const drop = vi.spyOn(CollectionCache.prototype, 'drop');
    nodes.at('n1', db).call('HDEL h a');
    expect(new Set(drop.mock.contexts).size).toBe(3);
  });

  it('shows none of the expired fields of a key that was created again with as many', () => {
    const nodes = new CrdtNodes();
    const client = nodes.at('n1', db);
    client.pipeline(['HSET h old 1', 'PEXPIRE h 100']);
    expect(nodes.replies(db, 'HKEYS h')).toEqual(['old']);
    nodes.advance(200);
    client.call('HSET h new 1');
    expect(nodes.replies(db, 'HKEYS h')).toEqual(['new']);
  });

  it('is prefetched with the index only while collections are in use', () => {
    const nodes = new CrdtNodes(1);
    const client = nodes.at('n1', db);
    client.pipeline(['HSET a f 1', 'HSET b f 2', 'HGET a f']);
    const database = client.session.connection.selected.keyed!;
    const keys = [Buffer.from('a'), Buffer.from('b')];
    const follow = vi.spyOn(Prefetcher.prototype, 'follow');
    database.prefetch!(keys);
    const { collections } = storedKeyspace(nodes.node('n1'), db)!;
    expect(keys.map(key => collections.cache.find(key)?.type)).toEqual(['hash', 'hash']);
    expect(follow).toHaveBeenCalledTimes(2);
    database.prefetch!(keys);
    expect(follow).toHaveBeenCalledTimes(2);
    expect(plain(client.pipeline(['HGET a f', 'HGET b f']))).toBe('1 2');
  });
});
