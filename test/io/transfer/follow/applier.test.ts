import { expect, it } from 'vitest';
import { Applier, type BatchStore } from '../../../../src/io/transfer/follow/applier.ts';
import { historyOf } from './history-of.ts';

it("import --follow --cluster divides a snapshot's keys of one slot among transactions", async () => {
  const keys = Array.from({ length: 5_000 }, (_, i) => `\0\x07{t}${1_000 + i}\x01v`);
  const rdb = Buffer.from(`REDIS0011${keys.join('')}\xff${'\0'.repeat(8)}`, 'latin1');
  const sizes: number[] = [];
  const store: BatchStore = {
    writesBySlot: true,
    commit(requests) {
      sizes.push(requests.filter(([name]) => name === 'SET').length);
      return Promise.resolve(requests.map(() => null));
    },
  };
  const applier = new Applier(store, new Map([[0, { name: 'strong', isStrong: true }]]), {
    format: 1,
    source: '',
    databases: [[0, 0]],
    phase: 'snapshot',
    hasExpiries: false,
  });
  const history = historyOf(rdb, Buffer.alloc(0));
  await applier.load(history, history.snapshot, false);
  expect(sizes.filter(size => size > 0)).toEqual([2_000, 2_000, 1_000]);
});
