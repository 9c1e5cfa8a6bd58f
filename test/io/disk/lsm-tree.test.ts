import { statSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { type CompactionPolicy, compact, DEFAULT_POLICY } from '../../../src/io/disk/lsm/compaction.ts';
import { LsmTree, type Snapshot } from '../../../src/io/disk/lsm/lsm-tree.ts';
import { tablesOf } from '../../../src/io/disk/lsm/manifest.ts';
import { MergingCursor } from '../../../src/io/disk/lsm/merging-cursor.ts';
import { randomBelow } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { temporaryDir } from '../../cli/server-process.ts';
import { SLOW, seedCount, slowUnlessFirst } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { blockOf, type Change, type Contents, contentsOf, drain, filesOf, interceptChanges, Model } from './stores.ts';

const SMALL: CompactionPolicy = { ...DEFAULT_POLICY, fanIn: 3, minGarbageBytes: 0, stepBytes: 30_000 };

function withSmallTables(tree: LsmTree): LsmTree {
  tree.minTableBytes = 100_000;
  return tree;
}

/** Mixes writes, steps of merges, snapshots, failing system calls and restarts. */
function checkAgainstModel(seed: number, rounds: number): void {
  const random = new SeededRandom(seed);
  const below = (limit: number): number => randomBelow(random, limit);
  // Some keys differ only after the part that an index has.
  const keyOf = (n: number): string => `${Math.floor(n / 50)}`.padEnd(n < 50 ? 300 : 1, '-') + (100 + n);
  const change = (round: number, n = below(200), kind = below(40)): Change => {
    if (kind < 8) return [keyOf(n), kind === 0 ? { to: keyOf(n + below(40) - 3) } : undefined];
    return [keyOf(n), `${round}`.padEnd(kind === 8 ? 70_000 : below(8_000), '.')];
  };
  const brief = (contents: Contents): string =>
    contents.map(([key, value]) => `${key.slice(-3)} ${value?.slice(0, 3)} ${value?.length}`).join();
  const mayFail = (work: () => void): boolean => {
    let calls = below(60);
    const failure = new Error('planted');
    try {
      interceptChanges(call => {
        if (call !== 'rmSync' && calls-- === 0) throw failure;
      }, work);
      return true;
    } catch (error) {
      if (error !== failure) throw error;
      return false;
    }
  };
  const anyPolicy = (): CompactionPolicy => ({
    ...SMALL,
    maxGarbageShare: below(8) === 0 ? 0 : 1,
    ...(below(6) === 0 && { maxMergeBytes: below(500_000), maxGarbageShare: 0, isUrgent: below(2) === 0 }),
  });

  let tree = withSmallTables(LsmTree.create(temporaryDir()));
  const model = new Model();
  let steps = compact(tree, SMALL);
  let held: readonly [Snapshot, Contents] = [tree.snapshot(), []];
  for (let round = 0; round < rounds; round++) {
    const blocks = Array.from({ length: 1 + below(2) }, () => Array.from({ length: below(25) }, () => change(round)));
    while (!mayFail(() => tree.write(blocks.map(blockOf))));
    model.apply(blocks.flat());
    mayFail(() => {
      for (let i = below(16); i > 0; i--) if (steps.next().done) steps = compact(tree, anyPolicy());
    });
    if (below(10) === 0) {
      expect(brief(drain(held[0])), `the snapshot before round ${round}`).toBe(brief(held[1]));
      if (below(3) === 0) {
        steps.return(undefined);
        tree = withSmallTables(LsmTree.open(tree.directory));
        tree.deleteOrphans();
      }
      held = [tree.snapshot(), model.contents];
    }
    const [from, to] = below(2) === 0 ? ['', 'z'] : [keyOf(below(200)), keyOf(below(250))];
    const expected = model.contents.filter(([key]) => key >= from && key < to);
    expect(brief(drain(tree.snapshot(), from, to)), `round ${round}`).toBe(brief(expected));
  }
  steps.return(undefined);
  held[0].close();
  tree.write([]);
  expect(contentsOf(tree)).toEqual(model.contents);
  expect(filesOf(tree.directory, 'table')).toHaveLength(tablesOf(tree.version.runs).length);
}

describe('An LSM tree', () => {
  for (let seed = 0; seed < seedCount(50, 2); seed++)
    it(`equals its model, with seed ${seed}`, slowUnlessFirst(seed), () =>
      checkAgainstModel(seed, seed === 0 ? 40 : 150),
    );

  it('does not if a merge leaves what it has merged in its inputs (a planted bug)', () => {
    const { get } = Object.getOwnPropertyDescriptor(MergingCursor.prototype, 'rest')!;
    plant(MergingCursor.prototype, 'rest', {
      get() {
        return (get!.call(this) as MergingCursor['rest']).map(run => ({ ...run, start: 0 }));
      },
    });
    expect(() => checkAgainstModel(0, 150)).toThrow('round');
  });
});

describe('Compaction', () => {
  const VALUE = 'v'.repeat(2_000);
  const keyOf = (i: number): string => `key ${(i * 7919) % 100_003}`;
  const puts = (from: number, count: number): Change[] =>
    Array.from({ length: count }, (_, i) => [keyOf(from + i), VALUE]);
  const spaceOf = (tree: LsmTree): number =>
    filesOf(tree.directory, 'table').reduce((sum, file) => sum + statSync(file).size, 0);

  function treeOf(...batches: readonly Change[][]): LsmTree {
    const tree = withSmallTables(LsmTree.create(temporaryDir()));
    tree.write(batches.map(blockOf));
    return tree;
  }

  it('rewrites new keys once for each tier, and bounds the number of runs', SLOW, () => {
    const tree = treeOf();
    let written = 0;
    const load = (): void => {
      for (let i = 0; i < 63; i++) {
        tree.write([blockOf(puts(50 * i, 50))]);
        Array.from(compact(tree, { ...SMALL, fanIn: 8, minGarbageBytes: i % 16 === 15 ? 0 : 1e9 }));
      }
    };
    interceptChanges((call, [, content]) => {
      if (call === 'writeFileSync') written += (content as Buffer).length;
    }, load);
    expect(tree.version.runs.map(run => run.tier).join('')).toBe('11111110000000');
    expect(written / spaceOf(tree)).toBeLessThan(2);
  });

  it.each<[string, Change[], Change[], number]>([
    ['overwritten entries', puts(0, 500), puts(0, 500), 500],
    ['deleted entries', puts(0, 500), puts(0, 400).map(([key]) => [key, undefined]), 100],
    ['a deleted range', puts(0, 500), [['k', { to: 'l' }], ...puts(0, 10)], 10],
    ['one large value', [...puts(0, 500), ['large', VALUE.repeat(600)]], [['large', '']], 500],
  ])('reclaims the space of %s', (_, first, second, remaining) => {
    const tree = treeOf(first, second);
    Array.from(compact(tree, SMALL));
    expect(spaceOf(tree) / (remaining * VALUE.length)).toBeCloseTo(1, 1);
    expect(tree.version.deleted.all).toEqual([]);
  });

  it('sweeps with no more space than one table takes, if no merge fits', () => {
    const tree = treeOf(
      ...[0, 1, 2, 3].map(i => puts(200 * i, 200)),
      puts(0, 400).map(([key]) => [key, undefined]),
      puts(600, 100),
    );
    const before = spaceOf(tree);
    for (const _ of compact(tree, { ...SMALL, fanIn: 8, maxMergeBytes: 0 }))
      expect(spaceOf(tree)).toBeLessThan(before + 1);
    expect(spaceOf(tree) / (400 * VALUE.length)).toBeCloseTo(1, 0);
    expect(contentsOf(tree)).toHaveLength(400);
  });

  it('needs little space beside its inputs, and merges newer runs meanwhile', SLOW, () => {
    const tree = treeOf(puts(0, 2_000), puts(0, 2_000));
    const before = spaceOf(tree);
    let writes = 0;
    for (const _ of compact(tree, { ...SMALL, fanIn: 8 })) {
      expect(spaceOf(tree)).toBeLessThan(1.1 * before);
      expect(tree.version.runs.length).toBeLessThan(40);
      if (spaceOf(tree) < before) tree.write([blockOf([['new', `${writes++}`]])]);
    }
    expect(writes).toBeGreaterThan(100);
  });
});
