import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { Archive } from '../../../src/io/archive/archive.ts';
import { latestMoment } from '../../../src/io/archive/latest-moment.ts';
import { SLOW } from '../../support/long.ts';
import { ArchivedStore, archiveOf, startStores } from './archived-store.ts';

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
    const { chains } = archive.coverageAt(latestMoment(archive, isPartial).ms);
    expect(chains.map(({ node }) => node).join(' ')).toBe(nodes);
  });

  it('is in the chain that a node has continued since its clock was set back', async () => {
    const store = await new ArchivedStore().restart();
    await store.archiveAll();
    store.nowMs -= 3_600_000;
    await store.archiveAll();
    await (await store.restart()).archiveAll();
    expect(latestMoment(store.archive, false).ms).toBe(store.nowMs);
    expect(store.archive.chains).toHaveLength(2);
  });

  it('follows a step back that one node has missed, and takes no state from before it', async () => {
    const stores = await startStores(3);
    const pass = async (store: ArchivedStore, ms: number): Promise<void> => {
      store.nowMs += ms;
      await store.archiveAll();
    };
    for (const store of stores) await pass(store, 3_600_000);
    for (const store of stores.slice(0, 2)) await pass(store, -1_800_000);
    expect(latestMoment(archiveOf(stores), false).ms).toBe(stores[0]!.nowMs);

    await pass(stores[2]!, -1_800_000);
    for (const store of stores.slice(1)) await pass(store, 100);
    const { archive, ms } = latestMoment(archiveOf(stores), false);
    expect(archive.coverageAt(ms).chains.map(({ node }) => node)).toEqual(['n2', 'n3']);
  });

  it('has the writes that follow a small step back', async () => {
    const store = (await startStores(1))[0]!;
    store.nowMs -= 4_500;
    store.put(1, Buffer.from('new'));
    await store.archiveAll();
    expect(await store.restore(latestMoment(store.archive, false).ms)).toEqual(store.states.get(store.nowMs));
  });

  it.for([1, 3])('is refused if a missing file hides it, unless others have it: %i nodes', async count => {
    const stores = await startStores(count);
    for (const store of stores) for (let i = 0; i < 2; i++) await store.archiveAll();
    const { path } = stores[0]!.archive.chains[0]!;
    rmSync(join(path, readdirSync(path).sort()[1]!));
    const latest = (isPartial: boolean): number => latestMoment(archiveOf(stores), isPartial).ms;
    if (count === 3) return expect(latest(false)).toBe(stores[0]!.nowMs);
    expect(() => latest(false)).toThrow('is missing');
    expect(latest(true)).toBe(stores[0]!.nowMs - 20);
  });
});
