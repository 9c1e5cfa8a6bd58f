import { describe, expect, it, vi } from 'vitest';
import { sizesOf } from '../../../src/records/crdt/all-keys.ts';
import { CollectionStats } from '../../../src/records/crdt/collection-stats.ts';
import { storedKeyspace } from '../../../src/sim/checkers/stored-keyspace.ts';
import { CrdtNodes, pairs } from './crdt-nodes.ts';

const COLLECTIONS = 200;

describe.each([0, 2])('A flush in database %i that is followed by a write', db => {
  /** n1 has large, expiring, expired and deleted collections, and one that was written after `stamp`. */
  function filled() {
    const nodes = new CrdtNodes();
    const client = nodes.at('n1', db);
    client.call(`HSET large ${pairs(300).replaceAll('f', 'long-field-name-')}`);
    for (let i = 0; i < COLLECTIONS; i++) client.call(`HSET h${i} f v`);
    client.pipeline(['PEXPIRE h0 60000', 'PEXPIRE h1 10', 'DEL h2']);
    nodes.advance(100);
    const keyspace = storedKeyspace(nodes.node('n1'), db)!;
    const { store } = keyspace;
    const stamp = Math.max(...store.slots.toArray().map(slot => store.accounts.newestStampIn(slot)));
    const index = keyspace.collections.records.index!;
    const bytesBefore = index.usedBytes;
    client.call('HSET later f v');
    return { keyspace, index, stamp, laterBytes: index.usedBytes - bytesBefore };
  }

  it('visits none of the collections that it drops, and stops counting them at once', () => {
    const { keyspace, index, stamp } = filled();
    expect(Math.min(index.expiringCount.total, index.deletedBytes.total, index.expiredBytes.total)).toBeGreaterThan(0);
    const read = vi.spyOn(CollectionStats, 'read');
    keyspace.store.flush(stamp);
    expect(read).not.toHaveBeenCalled();
    expect(sizesOf(keyspace)).toMatchObject({ keys: 1, expiring: 0 });
    expect([index.deletedBytes.total, index.expiredBytes.total]).toEqual([0, 0]);
  });

  it('leaves their memory to be freed in the background', () => {
    const { keyspace, index, stamp, laterBytes } = filled();
    keyspace.store.flush(stamp);
    expect(index.usedBytes).toBeGreaterThan(COLLECTIONS * 50);
    keyspace.collections.compact();
    expect(index.usedBytes).toBe(laterBytes);
  });
});
