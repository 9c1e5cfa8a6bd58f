import { getOrCreate } from '../../../lib/get-or-create.ts';
import type { KeyspaceMemory } from '../group/evictor.ts';
import type { Shard } from '../shard.ts';

/** Gives the background work of a keyspace's indexes one time slice in each event-loop iteration. Shards take turns. */
export class IndexBuilder {
  readonly #later: (action: () => void) => void;
  readonly #waiting = new Set<Shard>();
  readonly #tasks = new WeakMap<Shard, () => void>();
  readonly #memory: KeyspaceMemory;
  #isScheduled = false;

  constructor(memory: KeyspaceMemory, later: (action: () => void) => void) {
    this.#memory = memory;
    this.#later = later;
  }

  /** Call this when a shard has applied entries, and at each tick. */
  check(shard: Shard): void {
    if (!shard.hasMember || !shard.group.machine.indexes.hasBackgroundWork) return;
    this.#waiting.add(shard);
    this.#schedule();
  }

  #work(shard: Shard): void {
    const { machine } = shard.group;
    if (shard.hasMember && machine.open() && machine.indexes.work(this.#memory.hasRoomForIndexes)) this.check(shard);
  }

  #schedule(): void {
    if (this.#isScheduled || this.#waiting.size === 0) return;
    this.#isScheduled = true;
    this.#later(() => {
      const [shard] = this.#waiting;
      this.#isScheduled = false;
      this.#waiting.delete(shard!);
      shard!.group.gaps.schedule(getOrCreate(this.#tasks, shard!, () => () => this.#work(shard!)));
      this.#schedule();
    });
  }
}
