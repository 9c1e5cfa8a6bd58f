import { numberFlag, orRefuse, readFlags } from './flags.ts';

/**
 * Runs the seeds that `--seeds`, `--first` and `--seconds` select, and exits with 1 at the first violation.
 *
 * @param findViolation simulates one seed, and describes its violation, if any.
 * @returns the number of seeds.
 */
export function runSeeds(findViolation: (seed: number, durationMs: number) => string | undefined): number {
  const flags = readFlags({
    seeds: { type: 'string', default: '200' },
    first: { type: 'string', default: '1' },
    seconds: { type: 'string', default: '10' },
  });
  const count = orRefuse(() => numberFlag('seeds', flags.seeds, 1, 1e6));
  const first = orRefuse(() => numberFlag('first', flags.first, 1, 1e9));
  const durationMs = 1_000 * orRefuse(() => numberFlag('seconds', flags.seconds, 10, 3_600));
  for (let seed = first; seed < first + count; seed++) {
    const violation = findViolation(seed, durationMs);
    process.stdout.write(`${violation ?? `seed ${seed}: no violation`}\n`);
    if (violation !== undefined) process.exit(1);
  }
  return count;
}
