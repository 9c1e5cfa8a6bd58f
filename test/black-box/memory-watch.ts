import { MIN_JUDGED_MINUTES, trendOf } from './memory-trend.ts';
import type { NodeProcess } from './node-process.ts';
import type { Stage } from './stage.ts';
import { Finding } from './watchdog.ts';

type Gauge = (infoField: (name: string) => number) => number;

/** What must level off, in bytes. The dataset is up to the workloads, and the final checks see that it is freed. */
const GAUGES: Readonly<Record<string, Gauge>> = {
  'resident beside the dataset': field => field('used_memory_rss') - field('used_memory_dataset'),
  'allocated beside the dataset': field => field('used_memory') - field('used_memory_dataset'),
};

/** Samples the memory of one process, which must not restart meanwhile. */
export class MemoryWatch {
  readonly #node: NodeProcess;
  readonly #samplesMib = new Map<string, number[]>();

  constructor(node: NodeProcess) {
    this.#node = node;
  }

  async sample(): Promise<void> {
    const field = await this.#node.memoryInfo();
    for (const [name, gauge] of Object.entries(GAUGES))
      this.#samplesMib.getOrInsertComputed(name, () => []).push(Math.round(gauge(field) / 2 ** 20));
  }

  /** The latest sample. */
  toString(): string {
    const parts = Array.from(this.#samplesMib, ([name, samples]) => `${samples.at(-1)} MiB ${name}`);
    return `${this.#node.name} has ${parts.join(', ')}`;
  }

  /** Logs each trend. @throws a finding if one still rises. */
  judge({ log }: Stage, minutes: number): void {
    const trends = Array.from(this.#samplesMib, ([name, samples]) => ({ name, ...trendOf(samples) }));
    for (const { name, thirdsMib } of trends)
      log(`${this.#node.name}, MiB ${name} in each third: ${thirdsMib.join(', ')}`);
    if (minutes < MIN_JUDGED_MINUTES)
      return log(`memory is judged only in a soak of ${MIN_JUDGED_MINUTES} minutes or more`);
    const rising = trends.find(({ isLevel }) => !isLevel);
    if (rising !== undefined)
      throw new Finding(`The memory of ${this.#node.name} that is ${rising.name} does not level off`);
    log('memory has levelled off');
  }
}
