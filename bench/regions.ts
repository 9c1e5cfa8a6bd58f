/**
 * Measures clusters in several regions in the simulator, without faults and in virtual time: the latency of each kind of
 * command, errors, resends, and how often a value crosses to each remote region. Exits with 1 if a local level misses a
 * target.
 *
 *     npm run bench -- regions [--layout 3,3 --round-trip 80 --commands 100 --seed 1]
 */
import { measureRegions, quantile, type RegionLatencyFigures } from '../src/sim/index.ts';
import { missedTarget } from '../src/sim/measurements/region-latency.ts';
import { numberFlag, orRefuse, readFlags } from './harness/flags.ts';
import { markdownTable } from './harness/report.ts';

const flags = readFlags({
  layout: { type: 'string', multiple: true, default: ['3,3', '2,2,2', '5,5'] },
  'round-trip': { type: 'string', multiple: true, default: ['80', '200'] },
  commands: { type: 'string', default: '100' },
  seed: { type: 'string', default: '1' },
});
const layouts = flags.layout.map(text =>
  text.split(',').map(size => orRefuse(() => numberFlag('layout', size, 1, 20))),
);
const roundTrips = flags['round-trip'].map(text => orRefuse(() => numberFlag('round-trip', text, 10, 400)));
const commands = orRefuse(() => numberFlag('commands', flags.commands, 1, 100_000));
const seed = orRefuse(() => numberFlag('seed', flags.seed, 1, 1e9));

/** The levels that wait for other regions get fewer commands, because each takes much virtual time. */
const COLUMNS = [
  { name: 'db 0', db: 0, isLocal: true },
  { name: 'db 1, local-quorum', db: 1, level: 'local-quorum', isLocal: true },
  { name: 'db 1, quorum', db: 1, isLocal: false },
  { name: 'db 3', db: 3, isLocal: false },
];
const REMOTE_SHARE = 1 / 4;

function cell(latenciesMs: readonly number[]): string {
  return [0.5, 0.99].map(share => quantile(latenciesMs, share).toFixed(1)).join(' / ');
}

for (const regions of layouts) {
  for (const regionRoundTripMs of roundTrips) {
    const nodes = regions.reduce((sum, size) => sum + size);
    const results = COLUMNS.map(({ db, level, isLocal }) => {
      const repeats = Math.ceil((commands * (isLocal ? 1 : REMOTE_SHARE)) / nodes);
      return orRefuse(() => measureRegions({ seed, regions, regionRoundTripMs, db, level, repeats }));
    });
    const row = (name: string, text: (figures: RegionLatencyFigures) => string) => [name, ...results.map(text)];
    const rows = [
      ...[...results[0]!.latenciesMs.keys()].map(kind => row(kind, each => cell(each.latenciesMs.get(kind)!))),
      row('all commands', ({ latenciesMs }) => cell([...latenciesMs.values()].flat().sort((a, b) => a - b))),
      row('errors', ({ errors }) => String(errors.length)),
      row('resends', ({ resends }) => String(resends)),
      row('copies to each remote region', ({ copies }) => copies.toFixed(2)),
    ];
    console.log(`Regions of ${regions.join(' + ')} nodes, ${regionRoundTripMs} ms apart; p50 / p99 in ms\n`);
    console.log(`${markdownTable(['', ...COLUMNS.map(({ name }) => name)], rows)}\n`);
    for (const [i, { name, isLocal }] of COLUMNS.entries()) {
      const [error] = results[i]!.errors;
      if (error !== undefined) console.log(`${name}: ${error}\n`);
      const missed = isLocal ? missedTarget(results[i]!) : undefined;
      if (missed === undefined) continue;
      console.log(`${name} misses a target: ${missed}\n`);
      process.exitCode = 1;
    }
  }
}
