import { describe, expect, it } from 'vitest';
import { slotOf } from '../../../src/protocol/redis/slots.ts';
import { Applier, type BatchStore } from '../../../src/tools/follow/applier.ts';
import { RejectedError } from '../../../src/tools/follow/checkpoint-store.ts';
import { slotOfRequest } from '../../../src/tools/follow/slot-marks.ts';
import type { Request } from '../../../src/tools/redis-client/resp-client.ts';
import { historyOf } from './history-of.ts';

const LONG = 3 << 20;

/** Loads a snapshot with these RDB items into nodes that refuse a `LONG` argument. @returns what has run. */
async function commitsOf(items: string): Promise<readonly (readonly Request[])[]> {
  const commits: (readonly Request[])[] = [];
  const store: BatchStore = {
    writesBySlot: true,
    commit(requests) {
      if (requests.flat().some(({ length }) => length >= LONG))
        return Promise.reject(new RejectedError(new Error('OOM this request needs at least 36 MiB'), undefined));
      commits.push(requests);
      return Promise.resolve(requests.map(([name]) => (name === 'STRLEN' ? LONG : null)));
    },
  };
  const applier = new Applier(store, new Map([[0, { name: 'strong', isStrong: true }]]), {
    format: 1,
    source: '',
    databases: [[0, 0]],
    phase: 'snapshot',
    hasExpiries: false,
  });
  const history = historyOf(Buffer.from(`REDIS0011${items}\xff${'\0'.repeat(8)}`, 'latin1'), Buffer.alloc(0));
  await applier.load(history, history.snapshot, false);
  return commits;
}

describe('A snapshot in import --follow --cluster', () => {
  it('has several transactions for a slot with many keys', async () => {
    const commits = await commitsOf(Array.from({ length: 5_000 }, (_, i) => `\0\x07{t}${1_000 + i}\x01v`).join(''));
    const sizes = commits.map(requests => requests.filter(([name]) => name === 'SET').length);
    expect(sizes.filter(size => size > 0)).toEqual([2_000, 2_000, 1_000]);
  });

  it('sends a refused string in parts, and writes only to its slot', async () => {
    const requests = (await commitsOf(`\0\x01k\x80\0\x30\0\0${'v'.repeat(LONG)}`)).flat();
    expect(requests.filter(([name]) => name === 'APPEND')).toHaveLength(3);
    expect(new Set(requests.map(slotOfRequest))).toEqual(new Set([undefined, slotOf(Buffer.from('k'))]));
  });
});
