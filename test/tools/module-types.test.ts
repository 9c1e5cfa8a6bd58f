import { describe, expect, it, vi } from 'vitest';
import { BLOOM_TYPE } from '../../src/commands/bloom/bloom-type.ts';
import { CommandError } from '../../src/protocol/resp/command-error.ts';
import { Applier, type BatchStore } from '../../src/tools/follow/applier.ts';
import { parseCheckpoint } from '../../src/tools/follow/checkpoint.ts';
import { moduleParts } from '../../src/tools/value-parts.ts';
import { BloomFilter } from '../../src/types/bloom/bloom-filter.ts';
import { TOO_LARGE } from '../../src/types/bloom/header.ts';
import { aofOf, emptyRdbOf } from '../cli/server-process.ts';
import { ModuleReplica, times } from '../commands/modules/module-replica.ts';
import { historyOf } from './follow/history-of.ts';

/** Loads an empty snapshot, and applies the writes as a resumed import would. */
async function follow(redisVersion: string, ...writes: readonly string[]): Promise<ModuleReplica> {
  const replica = new ModuleReplica();
  let stored = JSON.stringify({ format: 1, source: '', databases: [[0, 0]], phase: 'snapshot', hasExpiries: false });
  const store: BatchStore = {
    commit(requests, checkpoint) {
      stored = JSON.stringify(checkpoint);
      const replies = requests.map(([name, ...args]) => replica.call(String(name), ...args.map(String)));
      return Promise.resolve(replies.map(reply => (reply.startsWith('-') ? new Error(reply) : null)));
    },
  };
  const resume = () => new Applier(store, new Map([[0, { name: 'strong', isStrong: true }]]), parseCheckpoint(stored));
  const history = historyOf(emptyRdbOf(redisVersion), aofOf(...writes));
  const ignore = (): void => {};
  await resume().load(history, history.snapshot, false);
  await resume().stream(history, ignore, ignore);
  return replica;
}

describe('import --follow', () => {
  it('continues after an item that a full filter has refused', async () => {
    const replica = await follow('8.8.0', 'BF.RESERVE f 0.001 1 NONSCALING', 'BF.ADD f a', 'BF.ADD f b');
    expect(replica.call('BF.MEXISTS f a b')).toBe('*2 :1 :0');
  });

  it('stops at a filter that outgrows the size limit', async () => {
    // Reaching the limit would take hundreds of megabytes.
    vi.spyOn(BloomFilter.prototype, 'add').mockImplementation(() => {
      throw new CommandError(TOO_LARGE);
    });
    await expect(follow('8.8.0', 'BF.MADD f a b')).rejects.toThrow(TOO_LARGE);
  });

  it('stops at a filter whose first layer is too large', async () => {
    await expect(follow('8.8.0', 'BF.INSERT f CAPACITY 100000000 ITEMS a')).rejects.toThrow('capacity is at most');
  });

  it.each([
    ['7.4.0', '*3 {} [] $-1'],
    ['8.0.0', '*3 $-1 $-1 $-1'],
  ])('treats emptied documents as Redis %s does', async (version, documents) => {
    const create = 'JSON.MSET a $ {"n":1} b $ [1] c $ [1]';
    const replica = await follow(version, create, 'JSON.DEL a n', 'JSON.FORGET b $[0]', 'JSON.DEL c .');
    expect(replica.call('JSON.MGET a b c .')).toBe(documents);
  });
});

it('a small filter is restored in one part, and so can share a transaction with other keys', () => {
  const replica = new ModuleReplica();
  replica.call('BF.MADD f', ...times(500, String));
  const chunks = replica.dataset.collections.open(Buffer.from('f'), BLOOM_TYPE.name);
  const parts = moduleParts(
    BLOOM_TYPE,
    times(chunks.size, position => chunks.at(position)!),
  );
  expect(Array.from(parts, ({ requests }) => requests.length)).toEqual([4]);
});
