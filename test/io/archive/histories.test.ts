// Which chains are the history of a cluster, after a disk was rolled back, copied or lost, and what a point keeps of it.
import { randomBytes } from 'node:crypto';
import { cpSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Archive } from '../../../src/io/archive/archive.ts';
import { isPending } from '../../../src/io/archive/await-moment.ts';
import { endsAhead } from '../../../src/io/archive/ends-ahead.ts';
import { latestMoment } from '../../../src/io/archive/latest-moment.ts';
import type { Shell } from '../../../src/io/process/shell.ts';
import { markPoint, momentOfPoint, unmarkPoint } from '../../../src/tools/restore-points.ts';
import { temporaryDir } from '../../cli/server-process.ts';
import { SLOW } from '../../support/long.ts';
import { ArchivedStore, archiveOf, startStores } from './archived-store.ts';

const QUIET = { out() {}, err() {} } as Partial<Shell> as Shell;

/** The nodes whose ends a restore would read. */
function endsAt(stores: readonly ArchivedStore[], ms: number): readonly string[] {
  const archive = archiveOf(stores);
  return endsAhead(archive, archive.coverageAt(ms).chains, ms, ms).ends.map(({ chain }) => chain.node);
}

/** Lets the same time pass for all, in which each applies its log up to an entry with this time. */
async function applyOn(stores: readonly ArchivedStore[], applied: number, logMs = applied): Promise<number> {
  const ms = Math.max(...stores.map(({ nowMs }) => nowMs)) + 1_000;
  for (const store of stores) {
    store.nowMs = ms;
    store.apply(applied, logMs);
    await store.archiveAll();
    store.nowMs = ms + 500;
    await store.archiveAll();
  }
  return ms + 510;
}

async function copyOf(store: ArchivedStore): Promise<string> {
  const copy = join(temporaryDir(), 'store');
  await store.close();
  cpSync(store.options.store, copy, { recursive: true });
  await store.restart();
  return copy;
}

/** @param copy undefined for an empty disk. */
async function replaceDisk(store: ArchivedStore, copy?: string): Promise<void> {
  await store.close();
  rmSync(store.options.store, { recursive: true });
  if (copy !== undefined) renameSync(copy, store.options.store);
  await store.restart();
}

function mockMonotonicClock() {
  const clock = vi.spyOn(performance, 'now').mockReturnValue(0);
  onTestFinished(() => clock.mockRestore());
  return clock;
}

describe('The end of a chain', SLOW, () => {
  it.for([
    { nodes: 1, returning: 1 },
    { nodes: 3, returning: 3 },
    { nodes: 3, returning: 2 },
  ])('does not count after a rollback, even without new writes: %j', async ({ nodes, returning }) => {
    const stores = await startStores(nodes, { retentionMs: 10_000 });
    await applyOn(stores, 10);
    const copies = await Promise.all(stores.map(copyOf));
    await applyOn(stores, 300);
    const running = stores.slice(0, returning);
    for (const [i, store] of running.entries()) await replaceDisk(store, copies[i]);
    const ms = await applyOn(running, 11, 10);
    expect(endsAt(stores, ms)).toEqual([]);

    const paths = stores.map(({ options }) => options.path);
    await markPoint(paths, 'good', ms, QUIET);
    for (const store of running) await store.restart();
    for (let i = 0; i < 20; i++) await applyOn(running, 11, 10);
    expect(endsAt(stores, ms)).toEqual([]);
  });

  it('does not count once the log has a later write at a lower index', async () => {
    const stores = await startStores(3);
    await applyOn(stores.slice(2), 300);
    for (const store of stores) store.nowMs += 5_000;
    expect(endsAt(stores, await applyOn(stores.slice(0, 2), 12, 400))).toEqual([]);
  });

  it('counts after the loss of its disk, and is kept by a restore point', async () => {
    const stores = await startStores(3, { retentionMs: 10_000 });
    await applyOn(stores, 10);
    await applyOn(stores.slice(0, 2), 20);
    for (const store of stores.slice(0, 2)) await replaceDisk(store);
    const ms = await applyOn(stores.slice(0, 2), 0);
    for (let i = 0; i < 2; i++) await applyOn(stores.slice(2), 10);
    expect(endsAt(stores, ms)).toEqual(['n1']);
    const paths = stores.map(({ options }) => options.path);
    await markPoint(paths, 'point', ms, QUIET);
    for (const store of stores) await store.restart();
    for (let i = 0; i < 20; i++) await applyOn(stores, 0);
    expect(endsAt(stores, ms)).toEqual(['n1']);
  });

  it('does not count if the next chain continues it, without a shard that has been retired', async () => {
    const stores = await startStores(1, { retentionMs: 40_000 });
    await applyOn(stores, 10);
    stores[0]!.nowMs += 10_000;
    await applyOn(stores, 20);
    stores[0]!.dropReplica();
    stores[0]!.nowMs += 1_000;
    const { archivedMs } = await stores[0]!.archiveAll();
    expect([archiveOf(stores).chains.length, endsAt(stores, archivedMs!)]).toEqual([2, []]);
  });
});

describe('A second node with the same name', SLOW, () => {
  it('that starts from a copy of the data is ignored, stops, and is pruned by the first', async () => {
    const clock = mockMonotonicClock();
    const store = await new ArchivedStore({ retentionMs: 100_000 }).restart();
    await store.archiveAll();
    const drill = new ArchivedStore({ path: store.options.path, store: await copyOf(store), maxBytes: 100_000 });
    await store.archiveAll();
    drill.nowMs = store.nowMs + 1_000;
    (await drill.restart()).put(1, randomBytes(200_000));
    for (let i = 0; i < 3; i++) await drill.archiveAll();
    store.put(2, Buffer.from('production'));
    store.nowMs += 2_000;
    await store.archiveAll();

    expect(latestMoment(store.archive, false).ms).toBe(store.nowMs);
    expect(await store.restore(drill.nowMs)).toEqual(new Map());
    expect(store.archive.intrusions).toHaveLength(1);
    clock.mockReturnValue(30_000);
    for (let i = 0; i < 2; i++) expect((await drill.archiveAll()).failure).toContain('another node with this name');
    expect(await (await store.restart()).archiveAll()).toMatchObject({ failure: undefined, gap: undefined });
    for (let i = 0; i < 6; i++) {
      store.nowMs += 30_000;
      await store.archiveAll();
    }
    expect([store.archive.intrusions, store.archive.ranges().length]).toEqual([[], 1]);
    expect(await store.restore(drill.nowMs)).toBeUndefined();
  });

  it('inherits the archive of the cluster that it was told to replace', async () => {
    const store = await new ArchivedStore().restart();
    const { archivedMs } = await store.archiveAll();
    const heir = await new ArchivedStore({ path: store.options.path, replacedCluster: 'c' }).restart();
    heir.membership = { ...heir.membership, clusterId: 'd' };
    heir.nowMs += 1_000;
    expect((await heir.archiveAll()).failure).toBeUndefined();
    expect(latestMoment(heir.archive, false).ms).toBe(heir.nowMs);
    expect(await store.restore(archivedMs!)).toEqual(new Map());
  });
});

describe('A restore point', SLOW, () => {
  it('keeps its meaning when the clock shows its time again', async () => {
    const store = await new ArchivedStore().restart();
    const ms = await applyOn([store], 1);
    await markPoint([store.options.path], 'point', ms, QUIET);
    store.nowMs -= 60_000;
    await store.archiveAll();
    store.nowMs += 120_000;
    await store.archiveAll();
    const { until, choice } = momentOfPoint([store.options.path], 'point');
    const archive = store.archive.choosing(choice);
    expect([store.archive.coverageAt(ms).chains, archive.coverageAt(until).chains]).toEqual([[], [archive.chains[0]]]);
  });

  it('is not the present in an archive whose clock is ahead', async () => {
    const store = await new ArchivedStore().restart();
    await store.archiveAll();
    store.nowMs = Date.now() + 3_600_000;
    await store.archiveAll();
    await expect(markPoint([store.options.path], 'point', undefined, QUIET)).rejects.toThrow('ahead of this machine');
  });

  it('can be removed and marked again, also for a copy that never deletes files', async () => {
    const store = await new ArchivedStore().restart();
    const [paths, copy] = [[store.options.path], join(temporaryDir(), 'n1')];
    for (let i = 1; i <= 2; i++) {
      const ms = await applyOn([store], i);
      await markPoint(paths, 'point', ms, QUIET);
      cpSync(store.options.path, copy, { recursive: true });
      expect([paths, [copy]].map(from => momentOfPoint(from, 'point').until)).toEqual([ms, ms]);
      unmarkPoint(paths, 'point');
    }
  });
});

describe('A recent moment', SLOW, () => {
  it('is awaited for as long as the interval of the node requires', async () => {
    const store = await new ArchivedStore().restart();
    store.intervalMs = 30_000;
    await store.archiveAll();
    const ms = store.nowMs + 1;
    expect([40_000, 50_000].map(ageMs => isPending(store.archive, ms, ms + ageMs))).toEqual([true, false]);
  });

  it('is awaited despite damage in an earlier chain, which is no longer the oldest moment', async () => {
    const clock = mockMonotonicClock();
    const store = await new ArchivedStore().restart();
    await applyOn([store], 1);
    const { path } = store.archive.chains[0]!;
    rmSync(join(path, readdirSync(path).sort()[0]!));
    clock.mockReturnValue(30_000);
    const { firstMs } = await store.archiveAll();
    expect(isPending(store.archive, store.nowMs + 1, store.nowMs + 2)).toBe(true);
    expect(firstMs).toBe(store.archive.ranges()[0]!.fromMs);
  });
});

describe('During a ring change', SLOW, () => {
  it.for([true, false])('the listed moments are those that can be restored; with owners: %s', async hasOwners => {
    const stores = (await startStores(3)).slice(0, 2);
    const moments = [await applyOn(stores, 1)];
    for (const members of [
      ['n1', 'n2', 'n3', 'n4'],
      ['n1', 'n2', 'n4'],
    ]) {
      const owners = hasOwners && members.length === 4 ? ['n1', 'n2', 'n3'] : undefined;
      for (const store of stores) store.membership = { ...store.membership, members, owners };
      moments.push(await applyOn(stores, 1));
    }
    const archive = new Archive(stores.map(({ options }) => options.path));
    const isListed = (ms: number): boolean => archive.ranges().some(({ fromMs, toMs }) => fromMs <= ms && ms <= toMs);
    expect(moments.map(ms => archive.coverageAt(ms).isSufficient)).toEqual([true, hasOwners, true]);
    expect(moments.map(isListed)).toEqual([true, hasOwners, true]);
  });
});
