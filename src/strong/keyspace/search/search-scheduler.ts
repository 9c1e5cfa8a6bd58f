import type { NodeHost } from '../../../engine-host/engine-host.ts';
import { Slice } from '../../../lib/time-slices.ts';
import type { KeyspaceMemory } from '../../shard/evictor.ts';
import type { Shard } from '../../shard/shard.ts';

/** Gives one kind of work a time slice in each event-loop iteration. Shards take turns, between their entries. */
class Turns {
  readonly #host: NodeHost;
  readonly #work: (shard: Shard, slice: Slice) => void;
  readonly #waiting = new Set<Shard>();
  readonly #deferred = new WeakMap<Shard, () => void>();
  #isScheduled = false;

  constructor(host: NodeHost, work: (shard: Shard, slice: Slice) => void) {
    this.#host = host;
    this.#work = work;
  }

  add(shard: Shard): void {
    this.#waiting.add(shard);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled || this.#waiting.size === 0) return;
    this.#isScheduled = true;
    this.#host.later(this.#run);
  }

  readonly #run = (): void => {
    const slice = this.#newSlice();
    this.#isScheduled = false;
    for (const shard of [...this.#waiting]) {
      const { group } = shard;
      this.#waiting.delete(shard);
      if (!group.isApplying || group.isStuckOnDisk) this.#work(shard, slice);
      else
        group.gaps.schedule(this.#deferred.getOrInsertComputed(shard, () => () => this.#work(shard, this.#newSlice())));
      if (slice.isSpent) break;
    }
    this.#schedule();
  };

  #newSlice(): Slice {
    return new Slice(() => this.#host.clock.monotonicMs());
  }
}

/** Shares a keyspace's CPU time equally between its searches and the background work of its indexes. */
export class SearchScheduler {
  readonly #searches: Turns;
  readonly #builds: Turns;

  constructor(memory: KeyspaceMemory, host: NodeHost) {
    this.#searches = new Turns(host, (shard, slice) => {
      const { machine } = shard.group;
      if (isActive(shard) && machine.open()) machine.searches.work(slice);
      this.check(shard);
    });
    this.#builds = new Turns(host, (shard, slice) => {
      const { machine } = shard.group;
      if (isActive(shard) && machine.open() && machine.indexes.work(memory.hasRoomForIndexes, slice)) this.check(shard);
    });
  }

  /** Call this when a shard has applied entries or queued a search, and at each tick. */
  check(shard: Shard): void {
    const { indexes, searches } = shard.group.machine;
    if (shard.hasMember && indexes.hasBackgroundWork) this.#builds.add(shard);
    if (searches.isEmpty) return;
    if (isActive(shard)) this.#searches.add(shard);
    else searches.abort();
  }
}

function isActive({ hasMember, group }: Shard): boolean {
  return hasMember && group.applier.failedIndex === undefined;
}
