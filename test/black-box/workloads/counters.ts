import type { Workload } from '../load.ts';
import type { NodeProcess } from '../node-process.ts';
import { outcomeOf, STRONG } from '../outcome.ts';
import { type Args, shown, shownCommand } from '../resp.ts';
import { type Rng, times } from '../rng.ts';
import { sizeUpTo } from '../sizes.ts';
import { SHARED, type Stage } from '../stage.ts';
import { Finding } from '../watchdog.ts';
import { StagedWorkload } from './staged-workload.ts';

/** Commands that add 1 and return the sum. `size` is how large they make the value, where they can. */
const INCREMENTS: readonly ((key: string, size: number) => Args)[] = [
  key => ['INCR', key],
  key => ['INCREX', key, 'UBOUND', '1000000000'],
  key => ['APPEND', key, 'x'],
  key => ['RPUSH', key, 'x'],
  (key, size) => ['BITFIELD', key, 'INCRBY', 'u32', `${8 * size}`, '1'],
  (key, size) => ['BITFIELD', key, 'INCRBY', 'u32', '0', '1', 'SET', 'u8', `${8 * (size + 4)}`, '1'],
  (key, size) => ['HINCRBY', key, 'f'.repeat(size >> 4), '1'],
  (key, size) => ['ZINCRBY', key, '1', 'm'.repeat(size >> 4)],
];

const COUNTERS = 56;
const MAX_BYTES = 200_000;

interface Counter {
  readonly increment: Args;
  last: number;
  /** Upper bound: increments that have run or may have run. */
  most: number;
}

/**
 * Increments in the strong keyspace, through all nodes in turn. Each counts exactly once, whichever replica answers. The
 * keys outlive every fault, unlike those of a compared client, so a replica that has gone wrong stays visible.
 */
export class Counters extends StagedWorkload implements Workload {
  readonly name = 'counters';
  readonly #counters: readonly Counter[];

  constructor(stage: Stage, rng: Rng) {
    super(stage, rng);
    this.#counters = times(COUNTERS, i => {
      const size = rng.chance(0.5) ? sizeUpTo(rng, MAX_BYTES) : rng.between(1, MAX_BYTES / 4);
      return { increment: INCREMENTS[i % INCREMENTS.length]!(`${SHARED}counter:${i}`, size), last: 0, most: 0 };
    });
  }

  async step(): Promise<void> {
    const ready = this.stage.cluster.nodes.filter(node => node.isReady);
    if (ready.length > 0) await this.#increment(this.rng.pick(ready), this.rng.shuffled(this.#counters).slice(24));
    await this.stage.watchdog.pause(10);
  }

  async finish(): Promise<void> {
    for (const node of this.stage.cluster.nodes) await this.#increment(node, this.#counters);
  }

  async #increment(node: NodeProcess, counters: readonly Counter[]): Promise<void> {
    const replies = await node.visit(STRONG, client => client.pipeline(counters.map(({ increment }) => increment)));
    for (const [i, counter] of counters.entries()) {
      const outcome = outcomeOf(replies[i], STRONG);
      if (outcome !== 'refused') counter.most++;
      if (outcome !== 'ran') continue;
      const sum = Number(/^(?:[*$]\d+\r\n)?:?(\d+)\r\n/.exec(replies[i]!)?.[1]);
      if (!(sum > counter.last && sum <= counter.most))
        throw new Finding(
          `${node.name} answered ${shownCommand(counter.increment)} with ${shown(replies[i])}; the sum must be from ${counter.last + 1} to ${counter.most}`,
        );
      counter.last = sum;
      this.stage.tally.add('increments');
    }
  }
}
