/** The whole storage engine under faults, on a simulated file system: see `simulation/simulation.ts`. */
import { describe, expect, it } from 'vitest';
import { seedRange } from '../../sim/seed-range.ts';
import { expectSomeAsyncSeed } from '../../support/catching.ts';
import { SLOW, slowUnlessFirst } from '../../support/long.ts';
import { type Edit, type Engine, loadEngine } from './simulation/engine.ts';
import { FAULTS, type Fault, type Scenario } from './simulation/scenario.ts';
import { Simulation, Violation } from './simulation/simulation.ts';

const SHOWN_EVENTS = 30;

const engine = await loadEngine();

/** One fault often excuses what another must not cause, so they are also tried in small groups. */
const MIXES: readonly (readonly Fault[])[] = [
  ['crashes'],
  ['full'],
  ['crashes', 'full'],
  ['crashes', 'errors'],
  ['crashes', 'descriptors'],
  ['damage'],
  ['damage', 'full'],
  FAULTS,
];

describe.each(MIXES.map(faults => [faults]))('A store under %j', faults => {
  it(
    'has what it has acknowledged or reports the damage, recovers, and leaks nothing',
    faults === FAULTS ? {} : SLOW,
    async () => {
      for (const seed of seedRange(500, 2)) {
        const simulation = new Simulation(engine, seed, { faults });
        await simulation.run().catch(cause => {
          const events = simulation.events.slice(-SHOWN_EVENTS).join('\n');
          throw new Error(`${cause.message}, with seed ${seed}, after:\n${events}`, { cause });
        });
      }
    },
  );
});

// The patterns match both a system call and its event.
it.each([
  ['a checkpoint or merge syncs its new table', /sync .*\.table$/, 1],
  ['the manifest is replaced', /name .*MANIFEST/, 1],
  ['a checkpoint deletes its segments', /name .*wal-/, 1],
  ['a merge deletes its inputs', /name .*\.table$/, 5],
])('A store keeps what it has acknowledged if the power fails before %s', async (_, calls, knownSeed) => {
  const scenario: Scenario = {
    faults: ['crashes'],
    calls,
    isExact: true,
    weights: { cutPower: 30, kill: 0, scan: 300 },
  };
  await expectSomeAsyncSeed(knownSeed, async seed => {
    const simulation = new Simulation(engine, seed, scenario);
    await simulation.run();
    return simulation.events.some(event => event.includes('power cut') && calls.test(event));
  });
});

it('A seed determines the whole run', SLOW, async () => {
  const [first, second] = [
    new Simulation(engine, 1, { faults: FAULTS }),
    new Simulation(engine, 1, { faults: FAULTS }),
  ];
  await first.run();
  await second.run();
  expect(second.events).toEqual(first.events);
});

interface PlantedBug extends Scenario {
  readonly edit: Edit;
  readonly causes: readonly Violation['kind'][];
  /** One that catches it. */
  readonly seed: number;
}

const LOSS = ['wrong data', 'false alarm'] as const;

const BUGS: Readonly<Record<string, PlantedBug>> = {
  'a table is not fsynced': {
    edit: ['lsm/sstable.ts', 'fdatasyncSync(file);', ''],
    faults: ['crashes'],
    causes: LOSS,
    seed: 1,
  },
  'the names of new tables are not fsynced': {
    edit: ['lsm/lsm-tree.ts', 'syncDirectory(this.directory);\n    const manifest', 'const manifest'],
    faults: ['crashes'],
    calls: /^sync .*store$/,
    weights: { cutPower: 500, kill: 0, scan: 300, wait: 0 },
    causes: LOSS,
    seed: 1,
  },
  'the name of a new segment is not fsynced': {
    edit: ['wal/wal-writer.ts', 'this.#isNew = true;', ''],
    faults: ['crashes'],
    calls: /^create .*wal-/,
    weights: { cutPower: 200, scan: 0, wait: 0, restart: 0 },
    causes: LOSS,
    seed: 5,
  },
  'segments are deleted before the manifest is replaced': {
    edit: [
      'logged-store.ts',
      'this.tree.write(select(blocksOf(this.#path, segments)),',
      `this.tree.write((function* (path, blocks) {
        yield* blocks;
        for (const { segment, isSealed } of group) if (isSealed) rmSync(segmentPath(path, segment));
      })(this.#path, select(blocksOf(this.#path, segments))),`,
    ],
    faults: ['crashes'],
    causes: LOSS,
    seed: 3,
  },
  'a failed fsync is ignored': {
    edit: ['file-disk.ts', 'isAwaited, done);', 'isAwaited, () => done(undefined));'],
    faults: ['crashes', 'errors'],
    calls: /^sync .*wal-/,
    weights: { failCall: 200, cutPower: 60 },
    causes: LOSS,
    seed: 1,
  },
  'the numbers of records are not checked': {
    edit: ['wal/wal-recovery.ts', 'firstRecord !== nextRecord &&', 'false &&'],
    faults: ['damage'],
    files: 'wal-',
    weights: { scan: 0, wait: 0, backUp: 0, restart: 15, damageFile: 0 },
    causes: ['wrong data'],
    seed: 4,
  },
  'WAL-END is not checked': {
    edit: ['wal/wal-recovery.ts', 'if (shortfall !== undefined) lost.push(shortfall);', ''],
    faults: ['damage'],
    files: 'wal-',
    weights: { restart: 60 },
    causes: ['wrong data'],
    seed: 1,
  },
  'tables are not verified while they are read': {
    edit: ['lsm/run-cursor.ts', 'if (this.table.damage === undefined) throw new DamagedTable(this.table);', ''],
    faults: ['damage'],
    files: '.table',
    causes: ['wrong data'],
    seed: 2,
  },
  'a repair keeps the older runs': {
    edit: ['lsm/sweep.ts', 'runs.filter(run => run.isStale)', 'runs.filter(() => false)'],
    faults: ['damage'],
    files: '.table',
    weights: { damageFile: 15, scan: 100 },
    causes: LOSS,
    seed: 2,
  },
  'a sweep drops the deletions of a newer run': {
    edit: ['lsm/sweep.ts', "isOldest && entry.operation === 'delete'", "entry.operation === 'delete'"],
    faults: ['full'],
    causes: ['wrong data'],
    seed: 1,
  },
  'the reserve is never released': {
    edit: ['space/reserve.ts', 'Math.max(0, Math.ceil(bytes / PIECE_BYTES))', '0'],
    faults: ['full'],
    weights: { takeSpace: 100, giveSpace: 0, drainSpace: 0 },
    causes: ['failure', 'stuck'],
    seed: 5,
  },
  'the WAL takes no preallocated segment': {
    edit: ['file-disk.ts', 'this.#seal(path)', 'this.#seal()'],
    faults: ['full'],
    weights: { drainSpace: 100, fill: 0, takeSpace: 0 },
    causes: ['failure'],
    seed: 1,
  },
  'a failed open leaks descriptors': {
    edit: ['file-disk.ts', 'for (const close of onFailure) close();', ''],
    faults: ['descriptors'],
    causes: ['leak'],
    seed: 2,
  },
  'an unused table is not deleted': {
    edit: [
      'lsm/lsm-tree.ts',
      'if (table.damage === undefined) rmSync(table.path, { force: true });',
      'if (!table.damage);',
    ],
    faults: [],
    causes: ['leak'],
    seed: 1,
  },
};

async function catches(planted: Engine, seed: number, bug: PlantedBug): Promise<boolean> {
  try {
    await new Simulation(planted, seed, bug).run();
    return false;
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
    return bug.causes.includes(error.kind);
  }
}

describe('The simulation catches a planted bug:', () => {
  for (const [i, [name, bug]] of Object.entries(BUGS).entries())
    it(name, slowUnlessFirst(i), async () => {
      const planted = await loadEngine([bug.edit]);
      await expectSomeAsyncSeed(bug.seed, seed => catches(planted, seed, bug));
    });
});
