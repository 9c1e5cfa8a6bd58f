import type { Workload } from '../load.ts';
import type { NodeProcess } from '../node-process.ts';
import { type Rng, times } from '../rng.ts';
import { SHARED, type Stage, tagged } from '../stage.ts';
import { QueueEpisode } from './queue-episode.ts';
import { StagedWorkload } from './staged-workload.ts';

/** Some episodes are prepared ahead, so that workers also find jobs while the keyspace refuses new ones. */
const BACKLOG = 15;

/** One episode of job queues after another, with the workers at one node. */
export class Queues extends StagedWorkload implements Workload {
  readonly name: string;
  readonly #node: NodeProcess;
  readonly #backlog: QueueEpisode[] = [];
  #episodes = 0;

  constructor(name: string, stage: Stage, node: NodeProcess, rng: Rng) {
    super(stage, rng);
    this.name = name;
    this.#node = node;
  }

  async prepare(): Promise<void> {
    await Promise.all(times(BACKLOG, () => this.#addEpisode()));
  }

  async step(): Promise<void> {
    if (!this.#node.isReady) return this.stage.watchdog.pause(30);
    await this.#addEpisode();
    const episode = this.rng.chance(0.7) ? this.#backlog.pop() : this.#backlog.shift();
    await (episode?.run() ?? this.stage.watchdog.pause(30));
  }

  async #addEpisode(): Promise<void> {
    const name = SHARED + tagged(this.stage, `${this.name}:${this.#episodes++}`);
    const episode = new QueueEpisode(name, this.stage, this.#node, this.rng.fork());
    if (await episode.prepare()) this.#backlog.push(episode);
  }
}
