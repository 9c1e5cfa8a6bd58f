import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { type Census, censusOf } from './heap-census.ts';
import { growthPerHour, MIN_JUDGED_MINUTES } from './memory-trend.ts';
import type { NodeProcess } from './node-process.ts';
import type { Stage } from './stage.ts';
import { Finding } from './watchdog.ts';

const MIB = 2 ** 20;
const [CODE, BUFFERS] = ['(code)', 'system / JSArrayBufferData'];
const SHOWN_CLASSES = 5;

interface Sample {
  readonly hours: number;
  readonly census: Census;
  readonly datasetBytes: number;
}

type Gauge = (sample: Sample) => number;

/** What is live, in bytes. Large values in the Raft logs and in reused buffers make these vary far more than objects. */
const GAUGES: readonly (readonly [name: string, maxMibPerHour: number, gauge: Gauge])[] = [
  [
    'objects',
    2,
    ({ census }) => census.entries().reduce((sum, [name, bytes]) => (isObject(name) ? sum + bytes : sum), 0),
  ],
  ['compiled code', 8, ({ census }) => census.get(CODE)!],
  ['buffers beside the dataset', 8, ({ census, datasetBytes }) => census.get(BUFFERS)! - datasetBytes],
];

const isObject = (name: string): boolean => name !== CODE && name !== BUFFERS;

/** Takes heap snapshots of all threads of one process, which must not restart meanwhile. */
export class HeapWatch {
  readonly #stage: Stage;
  readonly #node: NodeProcess;
  readonly #samples: Sample[] = [];

  constructor(stage: Stage, node: NodeProcess) {
    this.#stage = stage;
    this.#node = node;
  }

  /** Stops the node for seconds. After a finding, the snapshots are beside the logs. */
  async sample(): Promise<void> {
    const { watchdog, log } = this.#stage;
    const folder = join(this.#node.settings.heapSnapshotDir!, `${this.#samples.length + 1}`);
    const datasetBytes = (await this.#node.memoryInfo())('used_memory_dataset');
    this.#node.signal('SIGUSR2');
    await watchdog.until('heap snapshots', () => (existsSync(folder) ? undefined : `${folder} is missing`));
    const census = censusOf(readdirSync(folder).map(file => join(folder, file)));
    const sample = { hours: process.uptime() / 3_600, census, datasetBytes };
    this.#samples.push(sample);
    log(`live MiB: ${GAUGES.map(([name, , gauge]) => `${(gauge(sample) / MIB).toFixed(1)} ${name}`).join(', ')}`);
  }

  /** Logs each rate of growth. @throws a finding if one is too high. */
  judge(minutes: number): void {
    if (minutes < MIN_JUDGED_MINUTES) return;
    const { log } = this.#stage;
    const rates = GAUGES.map(([name, max, gauge]) => ({ name, max, rate: this.#mibPerHour(gauge) }));
    const classes = [...this.#samples.at(-1)!.census.keys()]
      .filter(isObject)
      .map(name => ({ name, rate: this.#mibPerHour(({ census }) => census.get(name) ?? 0) }))
      .toSorted((a, b) => b.rate - a.rate);
    for (const { name, rate } of [...rates, ...classes.slice(0, SHOWN_CLASSES)])
      log(`growth of ${name}: ${rate.toFixed(2)} MiB an hour`);
    const leak = rates.find(({ rate, max }) => rate > max);
    if (leak !== undefined) throw new Finding(`${this.#node.name} leaks ${leak.name}`);
  }

  #mibPerHour(gauge: Gauge): number {
    return growthPerHour(this.#samples.map(sample => [sample.hours, gauge(sample) / MIB]));
  }
}
