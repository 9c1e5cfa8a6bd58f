import { existsSync, statfsSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';
import { configDefaults, defineConfig } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { isLong } from './test/support/long.ts';

if (process.platform === 'win32') throw new Error('The tests do not run on Windows: use WSL 2');

/** Folders whose tests have real processes, sockets or disks. They run only on Linux, whose `/proc` they read. */
const REAL = 'test/{black-box,cli,e2e,io,tools}/**/*.test.ts';

/** The files of a project share the workers' processes, and what these have loaded and compiled. */
const SHARING = { isolate: false, restoreMocks: true } as const;

/**
 * Each node that a test creates in its own process allocates megabytes outside the heap. By default V8 responds with a
 * full garbage collection every few tests.
 */
const FEWER_COLLECTIONS = [
  // V8 adds and removes such flags freely, and Node.js exits at one that it does not know.
  ...(process.versions.node.startsWith('26.') ? ['--external-memory-accounted-in-global-limit'] : []),
  '--initial-old-space-size=512',
  '--min-semi-space-size=32',
];

/** Twice as many as CI has CPUs, because tests of real nodes often wait. The clusters of a long run keep a CPU busy. */
const MAX_WORKERS = isLong ? availableParallelism() : 4;

/** Tests that need packages of their own, the history of the repository, or minutes. `npm run test:<name>` runs one of them. */
const NAMED = ['package', 'programs', 'applications', 'clients', 'upgrade', 'mixed-versions', 'migration', 'archive'];
const named = NAMED.filter(name => name === process.env['NAMED_TESTS']);
const testsOf = (name: string): string => `test/${name}/**/*.test.ts`;

/** Linux's file system in memory: tests kill processes, not machines, and there no flush waits for a disk. */
const IN_MEMORY = '/dev/shm';
const NEEDED_BYTES = 4 << 30;
/** The tests of the archive write tens of GB. Those of the package execute files, which it may forbid. */
const isInMemory = hasSpace(IN_MEMORY) && !named.some(name => name === 'archive' || name === 'package');

/** Every process that a test starts finds here what others have compiled, as do Vitest's own. */
const NODE_COMPILE_CACHE = fileURLToPath(new URL('node_modules/.cache/compiled', import.meta.url));

/**
 * Processes are shared only by files of one project that follow each other. Vitest begins with the largest files. The
 * simulator's are small and take longest, so they come first in their project: otherwise the last one runs alone.
 */
const ORDER = ['real', 'simulator', 'shared'];

class SimulatorFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rankOf = ({ moduleId, project }: TestSpecification) =>
      ORDER.indexOf(moduleId.includes('/test/sim/') ? 'simulator' : project.name);
    return (await super.sort(files)).toSorted((a, b) => rankOf(a) - rankOf(b));
  }
}

export default defineConfig({
  test: {
    pool: 'forks',
    reporters: ['./test/support/suite-reporter.ts', './test/support/missing-tools.ts'],
    tags: [
      { name: 'slow', description: 'In test:slow instead of npm test. See test/support/long.ts.' },
      { name: 'heavy', description: 'With slow: in test:heavy instead of test:slow.' },
      { name: 'release', description: 'Only in a suite of test:release.' },
    ],
    maxWorkers: MAX_WORKERS,
    // Generous, for machines that are busy with something else as well.
    testTimeout: isLong ? 7_200_000 : 600_000,
    hookTimeout: 600_000,
    env: { NODE_COMPILE_CACHE, COTERIE_POISON_BUFFERS: '1', ...(isInMemory && { TMPDIR: IN_MEMORY }) },
    // Node.js runs the sources itself, as it does in production: no test mocks a module.
    experimental: { viteModuleRunner: false, nodeLoader: false },
    setupFiles: ['test/support/seed-properties.ts', 'test/support/poison-buffers.ts'],
    provide: { nodeFlags: [] },
    sequence: { sequencer: SimulatorFirst },
    projects: [
      ...named.map(name => ({
        extends: true as const,
        test: { name, include: [testsOf(name)], globalSetup: 'test/support/program.ts' },
      })),
      {
        extends: true,
        test: {
          name: 'real',
          include: process.platform === 'linux' ? [REAL] : [],
          // With the default, a node on a busy machine answers UNAVAILABLE although nothing is wrong.
          provide: { nodeFlags: ['--request-timeout', '10s'] },
          globalSetup: 'test/support/program.ts',
          ...SHARING,
        },
      },
      {
        extends: true,
        test: {
          name: 'shared',
          include: ['test/**/*.test.ts'],
          exclude: [...configDefaults.exclude, REAL, ...NAMED.map(testsOf)],
          // These tests never wait, and each further worker loads and compiles all the code again.
          maxWorkers: Math.min(MAX_WORKERS, availableParallelism()),
          sequence: { groupOrder: 1 },
          execArgv: FEWER_COLLECTIONS,
          ...SHARING,
        },
      },
    ],
  },
});

function hasSpace(directory: string): boolean {
  if (!existsSync(directory)) return false;
  const { bavail, bsize } = statfsSync(directory);
  return bavail * bsize >= NEEDED_BYTES;
}
