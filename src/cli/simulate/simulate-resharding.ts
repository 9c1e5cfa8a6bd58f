import { Failure } from '../../io/process/failure.ts';
import type { Shell } from '../../io/process/shell.ts';
import { type ReshardingSimulationOptions, simulateResharding } from '../../sim/index.ts';

/** `coterie simulate --shards`: runs consecutive seeds. @throws Failure at the first that fails. */
export function runReshardings(
  first: Partial<ReshardingSimulationOptions> & { readonly seed: number },
  seeds: number,
  { json, verbose }: { readonly json?: true; readonly verbose?: true },
  shell: Shell,
): void {
  for (let { seed } = first; seed < first.seed + seeds && !shell.isOutputClosed; seed++) {
    const { summary, failure, moves, events } = simulateResharding({ ...first, seed });
    if (verbose) (json ? shell.err : shell.out)(`${events.join('\n')}\n`);
    shell.out(`${json ? JSON.stringify({ seed, summary, moves, failure: failure ?? null }) : summary}\n`);
    if (failure === undefined) continue;
    if (!json) shell.out(`${failure}\n`);
    throw new Failure(1, `seed ${seed} has failed: replay it with --seed ${seed} --verbose`);
  }
}
