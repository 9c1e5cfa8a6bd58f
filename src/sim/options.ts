import type { KeyspacePolicy } from '../engine-host/policy.ts';
import {
  DEFAULT_RATES,
  DISK_KINDS,
  FAULT_KINDS,
  type FaultRates,
  maxRateOf,
  type OnDisk,
  REGION_KINDS,
} from './faults/fault-kinds.ts';
import { checkRegions, hasRegions, type RegionOptions } from './world/regions.ts';

const NAMES = [
  'mixed',
  'writes',
  'deletes',
  'expiries',
  'flushes',
  'counters',
  'limiters',
  'totals',
  'fields',
  'cache',
  'transactions',
] as const;
/**
 * `fields` exercises hashes, sets and sorted sets, `transactions` scripts, `MULTI` and `coordinator: first`,
 * `limiters` counters with TTLs, and `totals` counters that outlive many processes. The others exercise strings, `cache` with eviction.
 */
export const WORKLOADS: readonly WorkloadName[] = NAMES;
export type WorkloadName = (typeof NAMES)[number];

/** The options of a simulation. They determine the whole run. */
export interface SimulationOptions extends RegionOptions {
  readonly seed: number;
  /** From 3 to 100. */
  readonly nodes: number;
  /** The number of machines. With `churn`, nodes join on the spare ones. */
  readonly machines: number;
  /**
   * How long clients and faults are active, in virtual milliseconds. The start and the recovery after each round take
   * extra time.
   */
  readonly durationMs: number;
  readonly clients: number;
  /** The number of different keys in each keyspace. */
  readonly keys: number;
  /** One of `WORKLOADS`. */
  readonly workload: WorkloadName;
  /** Redis database numbers from `SIMULATED_KEYSPACES`. */
  readonly keyspaces: readonly number[];
  readonly faults: FaultRates;
  /** Receives a line for each fault and each change of state, with the virtual time in milliseconds. */
  readonly log: ((atMs: number, line: string) => void) | undefined;
}

export const DEFAULT_SIMULATION: SimulationOptions = {
  seed: 1,
  nodes: 5,
  machines: 8,
  durationMs: 60_000,
  clients: 20,
  keys: 40,
  workload: 'mixed',
  keyspaces: [0, 1],
  faults: DEFAULT_RATES,
  log: undefined,
};

/** The minimum and maximum of each option. All are integers. */
export const LIMITS = {
  seed: [0, Number.MAX_SAFE_INTEGER],
  nodes: [3, 100],
  machines: [3, 100],
  clients: [1, 10_000],
  keys: [4, 10_000],
} as const satisfies Partial<Record<keyof SimulationOptions, readonly [number, number]>>;

/** @throws a RangeError for invalid options. */
export function checkOptions(options: SimulationOptions): void {
  for (const [name, [least, most]] of Object.entries(LIMITS)) {
    const value = options[name as keyof typeof LIMITS];
    if (Number.isSafeInteger(value) && value >= least && value <= most) continue;
    throw new RangeError(`Cannot simulate with ${name} ${value}: expected a whole number from ${least} to ${most}`);
  }
  const { durationMs, keyspaces, faults } = options;
  if (!(durationMs > 0 && durationMs < Number.POSITIVE_INFINITY)) {
    throw new RangeError(`Cannot simulate for ${durationMs} ms: expected more than 0`);
  }
  const unknown = keyspaces.find(each => !SIMULATED_KEYSPACES.some(({ db }) => db === each));
  if (keyspaces.length === 0 || unknown !== undefined) {
    throw new RangeError(
      `Cannot simulate keyspaces ${keyspaces.join() || 'none'}: expected some of ${SIMULATED_KEYSPACES.map(({ db }) => db).join()}`,
    );
  }
  for (const kind of FAULT_KINDS) {
    const most = maxRateOf(kind);
    if (faults[kind] >= 0 && faults[kind] <= most) continue;
    throw new RangeError(`Cannot simulate ${kind} at a rate of ${faults[kind]}: expected 0 to ${most}`);
  }
  checkDiskFaults(options);
  checkRegionOptions(options);
}

function checkRegionOptions(options: SimulationOptions): void {
  const { nodes, keyspaces, faults } = options;
  checkRegions(nodes, options);
  const impossible = REGION_KINDS.find(kind => faults[kind] > 0 && !hasRegions(options));
  if (impossible !== undefined) throw new RangeError(`Cannot simulate ${impossible} in one region: choose several`);
  const sloppy = SIMULATED_KEYSPACES.find(({ db, sloppy }) => sloppy && keyspaces.includes(db));
  if (sloppy !== undefined && hasRegions(options))
    throw new RangeError(`Cannot simulate keyspace ${sloppy.db} in several regions: sloppy quorums need a single one`);
}

function checkDiskFaults({ keyspaces, faults }: SimulationOptions): void {
  const onDisk = onDiskOf(keyspaces);
  const impossible = DISK_KINDS.find(kind => faults[kind] > 0 && onDisk === 'nothing');
  if (impossible !== undefined) {
    throw new RangeError(`Cannot simulate ${impossible} without a disk: choose a keyspace that has one`);
  }
  if (faults['power-cut'] > 0 && onDisk !== 'all') {
    throw new RangeError('Cannot cut the power: not all keyspaces persist writes before acknowledging them');
  }
}

/** How much of the data in these keyspaces is on disk when it is acknowledged. */
export function onDiskOf(keyspaces: readonly number[]): OnDisk {
  const chosen = NODE_KEYSPACES.filter(({ db }) => keyspaces.includes(db));
  if (chosen.every(({ durability }) => durability === 'none')) return 'nothing';
  return chosen.every(({ durability }) => durability === 'sync') ? 'all' : 'some';
}

const COMMON = {
  replicas: 3,
  session: true,
  sloppy: false,
  readRepair: 'async',
  durability: 'none',
  maxMemoryBytes: 0,
} as const;

/** The default of quorum keyspaces. */
const QUORUM = {
  policy: 'quorum',
  read: 'quorum',
  write: 'quorum',
  readRepair: 'blocking',
  coordinator: 'first',
} as const;
/** In a single region, the local levels equal `one` and `quorum`. */
const EVENTUAL = { policy: 'eventual', read: 'local-one', write: 'local-one' } as const;
const LOCAL_QUORUM = { ...QUORUM, read: 'local-quorum', write: 'local-quorum' } as const;
const MIRROR = { policy: 'mirror', replicas: 'all', read: 'one', write: 'one' } as const;
const SYNC = { ...COMMON, durability: 'sync' } as const;
const BATCHED = { ...COMMON, durability: 'batched' } as const;

/**
 * A keyspace of each policy, a sloppy one and a quorum one in which any owner coordinates; the keyspaces on disk; and
 * eventual ones in which the first owner coordinates, as by default.
 */
export const SIMULATED_KEYSPACES: readonly KeyspacePolicy[] = [
  { ...COMMON, db: 0, name: 'eventual', ...EVENTUAL },
  { ...COMMON, db: 1, name: 'quorum', ...QUORUM },
  { ...COMMON, ...MIRROR, db: 2, name: 'mirror' },
  { ...COMMON, db: 4, name: 'sloppy', ...QUORUM, readRepair: 'async', sloppy: true },
  { ...COMMON, db: 5, name: 'repairing', ...LOCAL_QUORUM, coordinator: 'any' },
  { ...SYNC, db: 6, name: 'sync', ...LOCAL_QUORUM },
  { ...BATCHED, db: 7, name: 'batched', ...QUORUM },
  { ...SYNC, db: 8, name: 'sync-eventual', ...EVENTUAL },
  { ...BATCHED, ...MIRROR, db: 10, name: 'batched-mirror' },
  { ...COMMON, db: 12, name: 'eventual-first', ...EVENTUAL, coordinator: 'first' },
  { ...SYNC, db: 13, name: 'sync-eventual-first', ...EVENTUAL, coordinator: 'first' },
];

/** Strong keyspaces, one in memory and one on disk, for `simulateStrong`. */
const STRONG_KEYSPACES: readonly KeyspacePolicy[] = [
  { ...COMMON, db: 3, name: 'strong', policy: 'strong', read: 'quorum', write: 'quorum' },
  { ...SYNC, db: 9, name: 'sync-strong', policy: 'strong', read: 'quorum', write: 'quorum' },
];

/** A keyspace so small that a few tombstones exceed the threshold of the tombstone horizon. No workload uses it. */
export const BALLAST_KEYSPACE: KeyspacePolicy = {
  ...COMMON,
  ...MIRROR,
  db: 11,
  name: 'ballast',
  maxMemoryBytes: 4_096,
};

/** Whether commands in the keyspace need no other region. */
export function isLocal(db: number): boolean {
  return LOCAL_DBS.has(db);
}

const LOCAL_DBS = new Set(SIMULATED_KEYSPACES.filter(({ write }) => write !== 'quorum').map(({ db }) => db));

/** The keyspaces that workloads and clients can use. */
export const NODE_KEYSPACES: readonly KeyspacePolicy[] = [...SIMULATED_KEYSPACES, ...STRONG_KEYSPACES];
