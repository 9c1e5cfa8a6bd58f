// @module-tag heavy
import { describe, expect, it } from 'vitest';
import { Keyspace } from '../../../src/dynamo/keyspace/keyspace.ts';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import { Cluster } from '../../../src/node/cluster/cluster.ts';
import { CollectionDeleter } from '../../../src/records/crdt/collection-deleter.ts';
import { MAX_FIELDS } from '../../../src/records/crdt/limits.ts';
import { EVENTUAL, MIRROR, QUORUM } from '../../dynamo/test-network.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { CrdtNodes, pairs } from './crdt-nodes.ts';

/** The tests lower the size from which a deletion is one record, to this. */
const FIELDS = 40;

function withHash(db: number, durability: 'none' | 'sync' = 'none'): CrdtNodes {
  const keyspaces = [EVENTUAL, QUORUM, MIRROR].map(policy => ({ ...policy, durability }));
  const nodes = new CrdtNodes(3, { orderedFields: FIELDS, keyspaces });
  nodes.client('n1', `SELECT ${db}`, `HSET h ${pairs(FIELDS)} n 100`);
  nodes.advance(1_000);
  return nodes;
}

/** The deleter writes none of the tombstones that it owes, until the returned function is called. */
function holdTombstones(): () => void {
  const keys = Object.getOwnPropertyDescriptor(CollectionDeleter.prototype, 'owingKeys')!.get!;
  let isHeld = true;
  plant(CollectionDeleter.prototype, 'owingKeys', {
    get(this: CollectionDeleter) {
      return isHeld ? [] : keys.call(this);
    },
  });
  return () => {
    isHeld = false;
  };
}

it('the steps of owed tombstones start small for each deletion, and grow', () => {
  const nodes = new CrdtNodes(3, { orderedFields: FIELDS });
  const steps: number[] = [];
  const { owedChangesOf } = CollectionDeleter.prototype;
  plant(CollectionDeleter.prototype, 'owedChangesOf', {
    value(this: CollectionDeleter, key: Buffer) {
      const changes = owedChangesOf.call(this, key);
      if (changes.length > 0) steps.push(changes.length);
      return changes;
    },
  });
  for (const line of [`HSET a ${pairs(330)}`, `HSET b ${pairs(210)}`, 'DEL a', 'DEL b']) {
    nodes.client('n1', 'SELECT 0', line);
    nodes.advance(1_000);
  }
  expect(steps).toEqual([100, 110, 120, 100, 110]);
});

describe.each([0, 1, 2])('the deletion of a large collection in database %i', db => {
  it.each([
    ['DEL h', '+none', ':0'],
    ['SET h v', '+string', ':1'],
    ['PEXPIRE h -1', '+none', ':0'],
    ['SUNIONSTORE h s', '+set', ':2'],
  ])('by %s takes effect without a tombstone of a field', (line, type, keys) => {
    const nodes = withHash(db);
    // Without sessions, only anti-entropy proves to another coordinator that it has missed no field.
    if (db === 1) nodes.advance(15_000);
    holdTombstones();
    nodes.client('n1', `SELECT ${db}`, ...(type === '+set' ? ['SADD s m'] : []), line);
    nodes.advance(1_000);
    expect([nodes.replies(db, 'TYPE h'), nodes.replies(db, 'DBSIZE')]).toEqual([[type], [keys]]);
    expect(Math.min(...nodes.fieldCounts(db, 'h'))).toBeGreaterThan(FIELDS);
  });

  it('leaves no record in the end', SLOW, () => {
    const nodes = withHash(db);
    nodes.client('n1', `SELECT ${db}`, 'DEL h');
    nodes.advance(1_000);
    expect(nodes.fieldCounts(db, 'h')).toEqual([0, 0, 0]);
    nodes.advance(90_000);
    expect(nodes.recordCount(db)).toBe(0);
  });

  it('hides nothing that is written afterwards', () => {
    const nodes = withHash(db);
    const release = holdTombstones();
    nodes.client('n1', `SELECT ${db}`, 'DEL h', 'HSET h f1 new', 'HINCRBY h n 1');
    for (const step of [() => {}, release]) {
      step();
      nodes.advance(1_000);
      expect([nodes.sortedReplies(db, 'HGETALL h'), nodes.replies(db, 'HLEN h')]).toEqual([['1 f1 n new'], [':2']]);
    }
  });

  it('survives a restart of all nodes, and is then swept without its deleter', SLOW, () => {
    const nodes = withHash(db, 'sync');
    holdTombstones();
    nodes.client('n1', `SELECT ${db}`, 'DEL h', 'HSET h new 1');
    nodes.restartAll();
    expect(nodes.replies(db, 'HGETALL h')).toEqual(['new 1']);
    nodes.advance(60_000);
    expect([nodes.replies(db, 'HGETALL h'), nodes.fieldCounts(db, 'h')]).toEqual([['new 1'], [1, 1, 1]]);
  });
});

describe.each([0, 2])('beside the deletion of a large collection in database %i', db => {
  /** n3 runs the commands while it is cut off, and the deleter has written none of the tombstones that it owes. */
  function concurrently(setup: string, ...lines: readonly string[]): readonly string[] {
    const nodes = withHash(db);
    nodes.at('n3', db).call(setup);
    nodes.advance(1_000);
    const release = holdTombstones();
    nodes.whileCut(db, (most, alone) => {
      alone.pipeline(lines);
      most.call('DEL h');
    });
    release();
    nodes.advance(1_000);
    return nodes.sortedReplies(db, 'HGETALL h');
  }

  it('concurrent writes survive', () => {
    expect(concurrently('HSET h g 1', 'HSET h f1 new', 'HSET h added 2')).toEqual(['2 added f1 new']);
  });

  it.each(['PING', 'HINCRBY h n 50'])('after %s, a concurrent increment survives alone', setup => {
    expect(concurrently(setup, 'HINCRBY h n 1')).toEqual(['1 n']);
  });

  it('an unseen increment survives, although the deleter has incremented over 10,000 fields since', SLOW, () => {
    const nodes = withHash(db);
    const script = `"for i = ARGV[1], ARGV[1] + 499 do redis.call('hincrby', KEYS[1], i, 100) end"`;
    for (let i = 0; i <= MAX_FIELDS; i += 500) nodes.at('n1', db).call(`EVAL ${script} 1 h ${i}`);
    nodes.advance(2_000);
    nodes.whileCut(db, (most, alone) => {
      alone.call('HINCRBY h 1 7');
      most.pipeline(['HINCRBY h 1 1', 'DEL h']);
      nodes.advance(2_000);
    });
    nodes.advance(1_000);
    expect(nodes.replies(db, 'HGETALL h')).toEqual(['1 7']);
  });

  it('the deleted value survives too with a planted bug that forgets what the deleter has observed', () => {
    plant(CollectionDeleter.prototype, 'deadFieldWillChange', { value: () => {} });
    expect(concurrently('PING', 'HINCRBY h n 1')).toEqual(['101 n']);
  });

  it('a member that is down does not keep the fields in memory, and loses them when it returns', () => {
    const nodes = withHash(db);
    nodes.whileCut(db, most => {
      nodes.advance(10_000);
      most.call('DEL h');
      nodes.advance(1_000);
      expect(nodes.fieldCounts(db, 'h')).toEqual([0, 0, FIELDS + 1]);
    });
    expect(nodes.replies(db, 'EXISTS h')).toEqual([':0']);
  });
});

describe('a field that the deleter has missed, although it has a later one of the same writer,', () => {
  function afterDeletion(): readonly string[] {
    const nodes = withHash(0);
    const writes: readonly number[] = [MessageType.replicate, MessageType.batchedWrites];
    const writer = nodes.at('n1', 0);
    nodes.lost = ({ to, bytes }) => to === 'n2' && writes.includes(bytes[0]!);
    writer.call('HSET h missed 1');
    nodes.lost = () => false;
    writer.call('HSET h seen 1');
    nodes.at('n2', 0).call('DEL h');
    nodes.advance(30_000);
    return nodes.replies(0, 'HKEYS h');
  }

  it('survives', SLOW, () => expect(afterDeletion()).toEqual(['missed']));

  it('is deleted with a planted bug that overlooks the gap', SLOW, () => {
    plant(Keyspace.prototype, 'hasWritesUpTo', { value: () => true });
    expect(afterDeletion()).toEqual(['']);
  });
});

it('a deletion writes a tombstone for each field while a member runs 0.8.0', () => {
  const nodes = new CrdtNodes(1, { orderedFields: FIELDS });
  const client = nodes.client('n1', `HSET h ${pairs(FIELDS)}`);
  plant(Cluster.prototype, 'version', { get: () => 7 });
  holdTombstones();
  client.call('DEL h');
  nodes.advance(100);
  expect(nodes.fieldCounts(0, 'h')).toEqual([0]);
});
