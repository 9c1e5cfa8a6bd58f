/**
 * Measures how evenly the ring distributes slots, by tokens per member and by cluster size, for `docs/operating/ring.md`.
 *
 *     npm run simulate -- ring             60 sets of names, and redraws docs/images/ring-balance.svg
 *     npm run simulate -- ring 300 2048    300 sets of names, 2,048 tokens only, no plot
 *
 * For each set of names it computes the busiest member's share ÷ the fair share: of primaries (first in a slot's list),
 * of replicas (among the first three), and of replicas with the members in three zones, where the fair share is an
 * equal part of the zone's replicas. It prints the median, the 95th percentile and the maximum over all sets, and the
 * fraction of sets above the limit, if there is one.
 */
import { writeFileSync } from 'node:fs';
import { finalMix, murmur3 } from '../src/cluster/ring/murmur3.ts';
import { PreferenceTable, slotRanges } from '../src/cluster/ring/preference-table.ts';
import { PreferenceLists, PreferenceWalk } from '../src/cluster/ring/preference-walk.ts';
import { TokenCircle } from '../src/cluster/ring/token-circle.ts';
import { tokensOf } from '../src/cluster/ring/tokens.ts';
import { runAllSteps } from '../src/lib/steps.ts';
import { SLOT_COUNT } from '../src/protocol/redis/slots.ts';
import { type Curve, drawBalance } from './ring-balance-plot.ts';

const ALL_TOKENS = [16, 32, 64, 128, 256, 512, 1024, 2048, 4096, 8192];
const NODES = [3, 5, 10, 20, 50, 100];
const REPLICAS = 3;
const ZONES = 3;
const DEFAULT_SETS = 60;
const PLOT = new URL('../docs/images/ring-balance.svg', import.meta.url);

/** The highest allowed ratio of the busiest member's share to the fair share, by cluster size. */
const LIMITS = new Map([
  [10, { primaries: 1.08, replicas: 1.05 }],
  [100, { primaries: 1.2, replicas: 1.12 }],
]);

/** Names that clusters use in practice. All further sets of names are generated. */
const CONVENTIONS: ReadonlyArray<(node: number) => string> = [
  node => `n${node + 1}`,
  node => `node-${String(node + 1).padStart(3, '0')}`,
  node => `coterie-${node}`,
  node => `coterie-${node}.coterie.default.svc.cluster.local`,
  node => `10.0.${node >> 4}.${node & 15}:16379`,
  node =>
    finalMix(node + 1)
      .toString(16)
      .padStart(8, '0'),
];

type Placement = (name: string, count: number) => Uint32Array;
interface Balance {
  readonly primaries: number;
  readonly replicas: number;
  readonly zoned: number;
  readonly ranges: number;
  readonly buildMs: number;
}

const PLACEMENTS: ReadonlyArray<readonly [title: string, placement: Placement]> = [
  ['coterie: even offsets within random slots', tokensOf],
  ['baseline: every token at random', randomTokens],
];

/** The usual placement: every token is a hash of name and index. */
function randomTokens(name: string, count: number): Uint32Array {
  const bytes = Buffer.from(name, 'utf8');
  const [outer, inner] = [murmur3(bytes, 0), murmur3(bytes, 1)];
  return Uint32Array.from({ length: count }, (_, i) => finalMix(outer ^ finalMix(inner + i)));
}

function nameSet(set: number, nodes: number): string[] {
  const convention = CONVENTIONS[set] ?? ((node: number) => `set${set}-${node}`);
  return Array.from({ length: nodes }, (_, node) => convention(node)).sort();
}

function measure(names: readonly string[], tokens: number, placement: Placement): Balance {
  const startedMs = performance.now();
  const circle = runAllSteps(TokenCircle.make(names.map(name => placement(name, tokens))));
  const oneZone = names.map(() => 0);
  const table = tabulate(circle, oneZone);
  const buildMs = performance.now() - startedMs;
  const threeZones = names.map((_, node) => node % ZONES);
  return {
    primaries: busiest(countHeld(table, 1), oneZone),
    replicas: busiest(countHeld(table, table.length), oneZone),
    zoned: busiest(countHeld(tabulate(circle, threeZones), table.length), threeZones),
    ranges: slotRanges(table).length,
    buildMs,
  };
}

function tabulate(circle: TokenCircle, zones: readonly number[]): PreferenceTable {
  const walk = new PreferenceWalk(circle, zones.map(String));
  return runAllSteps(PreferenceTable.make(new PreferenceLists([walk], REPLICAS)));
}

/** Counts the slots for which each member is among the first `ranks` of the preference list. */
function countHeld(table: PreferenceTable, ranks: number): Map<number, number> {
  const held = new Map<number, number>();
  for (let slot = 0; slot < SLOT_COUNT; slot++) {
    for (let rank = 0; rank < ranks; rank++) {
      const member = table.at(slot, rank);
      held.set(member, (held.get(member) ?? 0) + 1);
    }
  }
  return held;
}

/** The highest ratio of a member's slots to an equal part of its zone's slots. */
function busiest(held: ReadonlyMap<number, number>, zones: readonly number[]): number {
  const ofZone = Array.from({ length: ZONES }, () => ({ members: 0, slots: 0, most: 0 }));
  for (const [member, zone] of zones.entries()) {
    const slots = held.get(member) ?? 0;
    const total = ofZone[zone]!;
    total.members++;
    total.slots += slots;
    total.most = Math.max(total.most, slots);
  }
  return Math.max(
    ...ofZone.filter(({ slots }) => slots > 0).map(({ members, slots, most }) => (most * members) / slots),
  );
}

/** The value at the fraction `rank` of the sorted values. */
function percentile(values: readonly number[], rank: number): number {
  const sorted = [...values].sort((a, b) => a - b);
  return sorted[Math.min(sorted.length - 1, Math.floor(rank * sorted.length))]!;
}

function summary(values: readonly number[], limit: number | undefined): string {
  const figures = [percentile(values, 0.5), percentile(values, 0.95), Math.max(...values)];
  const above =
    limit === undefined ? '' : `${((100 * values.filter(v => v > limit).length) / values.length).toFixed(1)}%`;
  return `${figures.map(figure => figure.toFixed(3)).join(' ')} ${above.padStart(7)}`;
}

const given = process.argv[2];
const sets = Number(given ?? DEFAULT_SETS);
if (!Number.isInteger(sets) || sets < 1) {
  console.error(`Cannot measure ${given} name sets: give a whole number above 0`);
  process.exit(2);
}
const only = process.argv[3]?.split(',').map(Number);

const curves: Curve[] = [];
for (const [title, placement] of PLACEMENTS) {
  console.log(`\n${title}, ${sets} name sets, busiest member ÷ fair share`);
  console.log('              primaries                     replicas                      replicas, three zones');
  console.log(
    'tokens nodes  p50   p95   max   > limit     p50   p95   max   > limit     p50   p95   max   > limit  slot ranges  build ms',
  );
  for (const nodes of NODES) {
    const limit = LIMITS.get(nodes);
    for (const tokens of only ?? ALL_TOKENS) {
      const balances = Array.from({ length: sets }, (_, set) => measure(nameSet(set, nodes), tokens, placement));
      const primaries = balances.map(balance => balance.primaries);
      const replicas = balances.map(balance => balance.replicas);
      const ranges = percentile(
        balances.map(b => b.ranges),
        0.5,
      );
      const buildMs = percentile(
        balances.map(b => b.buildMs),
        0.5,
      );
      console.log(
        [
          String(tokens).padStart(6),
          String(nodes).padStart(5),
          ` ${summary(primaries, limit?.primaries)}    `,
          `${summary(replicas, limit?.replicas)}   `,
          summary(
            balances.map(b => b.zoned),
            limit?.replicas,
          ),
          String(ranges).padStart(12),
          buildMs.toFixed(1).padStart(9),
        ].join(' '),
      );
      const ours = placement === tokensOf;
      curves.push({
        ours,
        nodes,
        tokens,
        primaries: percentile(primaries, 0.95),
        replicas: percentile(replicas, 0.95),
      });
    }
  }
}
if (given === undefined) writeFileSync(PLOT, drawBalance(curves, LIMITS, sets));
