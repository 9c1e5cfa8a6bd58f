/** Faults that require nodes with disks. */
export const DISK_KINDS = [
  'restart',
  'torn-batch',
  'lost-tail',
  'damage',
  'power-cut',
  'full-disk',
  'slow-flush',
] as const;

/** Faults that require several regions. */
export const REGION_KINDS = ['region-cut', 'region-outage', 'region-loss'] as const;

/**
 * All kinds of fault. `delay`, `loss`, `duplication` and `reordering` affect single messages. `skew` and `drift` affect
 * clocks from the start. The others are episodes.
 *
 * - `delay`: a message takes up to 2 s longer. Without `reordering`, later messages wait for it.
 * - `loss`, `duplication`, `reordering`: on a link that stays up. TCP does none of this, but the protocol must tolerate
 *   it.
 * - `partition`: two groups of nodes cannot reach each other. `one-way`: an asymmetric partition.
 * - `crash`: a node loses its memory, and restarts empty under the same name, as a new actor.
 * - `suspend`: a machine freezes and its connections break. Later it resumes with its memory.
 * - `slow`: a node pauses, then handles everything that has arrived.
 * - `skew`: wall clocks start with an offset. `drift`: they run fast or slow. `jumps`: a clock is stepped.
 * - `churn`: a node joins, leaves, or is permanently lost and then forgotten or replaced.
 * - `broken-clock`: one wall clock at a time is an hour off, and is corrected later.
 *
 * With disks, a crash preserves flushed data, and there are more kinds:
 *
 * - `restart`: a node shuts down gracefully and restarts.
 * - `torn-batch`: a crash during a flush, which loses the whole batch.
 * - `lost-tail`: a crash that loses the last flushed batches. `damage`: a crash that corrupts an entry.
 * - `power-cut`: all nodes crash at once and restart.
 * - `full-disk`: a drive rejects writes for a while. `slow-flush`: half of a drive's flushes take up to 5 s.
 *
 * With several regions:
 *
 * - `region-cut`: a region is cut off from the others, and its links heal at different times.
 * - `region-outage`: the same for longer than the tombstone horizon, in a phase of its own in each round.
 * - `region-loss`: a region is destroyed and then forgotten, once, at the end of the run.
 */
export const FAULT_KINDS = [
  'delay',
  'loss',
  'duplication',
  'reordering',
  'partition',
  'one-way',
  'crash',
  'suspend',
  'slow',
  'skew',
  'drift',
  'jumps',
  'broken-clock',
  'churn',
  ...DISK_KINDS,
  ...REGION_KINDS,
] as const;

export type FaultKind = (typeof FAULT_KINDS)[number];

/** The kinds that begin and end during a storm. */
export const EPISODES = FAULT_KINDS.filter(
  kind =>
    kind !== 'delay' &&
    kind !== 'loss' &&
    kind !== 'duplication' &&
    kind !== 'reordering' &&
    kind !== 'skew' &&
    kind !== 'drift' &&
    kind !== 'region-outage' &&
    kind !== 'region-loss',
);

export type EpisodeKind = (typeof EPISODES)[number];

/**
 * The rate of each kind, 0 for never. `delay`, `loss`, `duplication`, `reordering`: the fraction of messages, averaged
 * over a storm. `skew`: the maximum clock offset in ms. `drift`: ms per second. Others: episodes per virtual minute.
 */
export type FaultRates = Readonly<Record<FaultKind, number>>;

/** The rates of kinds that are requested without one. */
const USUAL_RATES: FaultRates = {
  delay: 0.01,
  loss: 0.05,
  duplication: 0.02,
  reordering: 0.05,
  partition: 8,
  'one-way': 6,
  crash: 12,
  suspend: 3,
  slow: 10,
  skew: 500,
  drift: 0.2,
  jumps: 10,
  'broken-clock': 6,
  churn: 6,
  restart: 4,
  'torn-batch': 4,
  'lost-tail': 3,
  damage: 3,
  'power-cut': 4,
  'full-disk': 6,
  'slow-flush': 6,
  'region-cut': 6,
  'region-outage': 1,
  'region-loss': 1,
};

const NO_REGION_KINDS = { 'region-cut': 0, 'region-outage': 0, 'region-loss': 0 } as const;

const NO_DISK_KINDS = Object.fromEntries(DISK_KINDS.map(kind => [kind, 0])) as Record<(typeof DISK_KINDS)[number], 0>;

/** The rates of `--faults all` in one region whose nodes have no disks. */
export const DEFAULT_RATES: FaultRates = { ...USUAL_RATES, ...NO_DISK_KINDS, ...NO_REGION_KINDS };

/** How much of a run's acknowledged data is on disk when it is acknowledged. */
export type OnDisk = 'all' | 'some' | 'nothing';

export const NO_FAULTS = Object.fromEntries(FAULT_KINDS.map(kind => [kind, 0])) as FaultRates;

/** The rates of `all`: every applicable kind, except that power cuts and ring changes are mutually exclusive. */
export function allFaults(onDisk: OnDisk, hasRegions = false): FaultRates {
  const rates = hasRegions ? USUAL_RATES : { ...USUAL_RATES, ...NO_REGION_KINDS };
  if (onDisk === 'nothing') return { ...rates, ...NO_DISK_KINDS };
  return onDisk === 'all' ? { ...rates, churn: 0, 'region-loss': 0 } : { ...rates, 'power-cut': 0 };
}

/** The rates of `disk`: crashes and all disk faults. */
function diskFaults(onDisk: OnDisk): FaultRates {
  const all = allFaults(onDisk);
  const rates: FaultCounts = { ...NO_FAULTS, crash: all.crash };
  for (const kind of DISK_KINDS) rates[kind] = all[kind];
  return rates;
}

/** How often each kind occurred in storms. The node that is down in the phase before a storm is not counted. */
export type FaultCounts = Record<FaultKind, number>;

/**
 * Parses `all`, `none`, or a list such as `loss,crash=2`, where a number is the rate of its kind. A list may begin with
 * `all` or `disk`: the rest then changes single rates, or adds kinds.
 *
 * @returns the rates, or an error message.
 */
export function parseFaults(text: string, onDisk: OnDisk = 'nothing', hasRegions = false): FaultRates | string {
  if (text === 'none') return NO_FAULTS;
  const parts = text.split(',');
  const group =
    parts[0] === 'all' ? allFaults(onDisk, hasRegions) : parts[0] === 'disk' ? diskFaults(onDisk) : undefined;
  const rates: FaultCounts = { ...(group ?? NO_FAULTS) };
  for (const part of group === undefined ? parts : parts.slice(1)) {
    const [name = '', given] = part.split('=');
    const kind = FAULT_KINDS.find(each => each === name);
    if (kind === undefined) {
      return `${JSON.stringify(name)} is not a kind of fault; expected all, none, disk or some of ${FAULT_KINDS.join(', ')}`;
    }
    const rate = given === undefined ? USUAL_RATES[kind] : Number(given);
    const max = maxRateOf(kind);
    if (!(given !== '' && rate > 0 && rate <= max)) {
      return `${JSON.stringify(given)} is not a valid rate of ${kind}; expected a number above 0, at most ${max}`;
    }
    rates[kind] = rate;
  }
  return rates;
}

/** The inverse of `parseFaults`. */
export function formatFaults(rates: FaultRates, onDisk: OnDisk = 'nothing', hasRegions = false): string {
  const kinds = FAULT_KINDS.filter(kind => rates[kind] > 0);
  if (kinds.length === 0) return 'none';
  const unusual = kinds.filter(kind => rates[kind] !== USUAL_RATES[kind]);
  const format = (kind: FaultKind): string => (unusual.includes(kind) ? `${kind}=${rates[kind]}` : kind);
  const all = allFaults(onDisk, hasRegions);
  const isAll = FAULT_KINDS.every(kind => rates[kind] > 0 === all[kind] > 0);
  return isAll ? ['all', ...unusual.map(format)].join() : kinds.map(format).join();
}

export function maxRateOf(kind: FaultKind): number {
  return kind === 'delay' || kind === 'loss' || kind === 'duplication' || kind === 'reordering' ? 0.9 : 10_000;
}
