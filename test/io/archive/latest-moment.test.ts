import { describe, expect, it } from 'vitest';
import { Archive } from '../../../src/io/archive/archive.ts';
import { latestMoment } from '../../../src/io/archive/latest-moment.ts';
import { SLOW } from '../../support/long.ts';
import { ArchivedStore } from './archived-store.ts';

describe('The latest moment', SLOW, () => {
  it.for([
    { members: 3, hasSingleCopies: false, isPartial: false, nodes: 'n2 n3' },
    { members: 3, hasSingleCopies: true, isPartial: false, nodes: 'n1 n2 n3' },
    { members: 5, hasSingleCopies: false, isPartial: true, nodes: 'n1 n2 n3' },
  ])('of three archives that end in turn: %j', async ({ members, hasSingleCopies, isPartial, nodes }) => {
    const names = Array.from({ length: members }, (_, i) => `n${i + 1}`);
    const stores = names.slice(0, 3).map(name => new ArchivedStore({}, name));
    for (const [i, store] of stores.entries()) {
      store.membership = { clusterId: 'c', members: names, hasSingleCopies };
      await (await store.restart()).archiveAll();
      store.nowMs += 1_000 * (i + 1);
      await store.archiveAll();
    }
    const archive = new Archive(stores.map(({ options }) => options.path));
    const { chains } = archive.coverageAt(latestMoment(archive, isPartial));
    expect(chains.map(({ node }) => node).join(' ')).toBe(nodes);
  });

  it('is in the chain that a node has continued since its clock was set back', async () => {
    const store = await new ArchivedStore().restart();
    await store.archiveAll();
    store.nowMs -= 3_600_000;
    await store.archiveAll();
    await (await store.restart()).archiveAll();
    expect(latestMoment(new Archive([store.options.path], true), false)).toBe(store.nowMs);
    expect(store.archive.chains).toHaveLength(2);
  });
});
