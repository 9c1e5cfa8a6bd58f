import type { NodeHost } from '../../../engine-host/engine-host.ts';
import type { StrongCommands } from '../../../engine-host/strong-request.ts';
import type { Clock } from '../../../lib/ports/clock.ts';
import { errorIn, isErrorReply } from '../../../protocol/resp/encoded-reply.ts';
import type { ChangeFeed } from '../../machine/change-feeds/change-feed.ts';
import type { Delivery } from '../../machine/change-feeds/outbox.ts';
import { FIRST_GENERATION } from '../../machine/generation.ts';
import { internalRequest } from '../../machine/requests/internal-request.ts';
import { commandOf, DELIVER_EVENTS, RESTART_FEEDS, TRIM_OUTBOX } from '../../machine/shards/shard-commands.ts';
import type { Shard } from '../../shard/shard.ts';
import type { ShardSet } from '../shards/shard-set.ts';
import { call, resultOf, runTask, type Task, TaskError } from '../shards/shard-tasks.ts';

const RETRY_MS = 100;
const BACKLOG_BYTES = 64 << 10;

interface Progress {
  /** When the next delivery may begin, on the monotonic clock. Infinite while one is in flight. */
  nextMs: number;
  /** The replica's count of changes when the outbox was last found empty. */
  emptyAt: number;
  /** Whether the last delivery was so large that the next one should not wait for a tick. */
  hasBacklog: boolean;
}

/**
 * On the leader of each shard: delivers its outboxes to the streams of their feeds. A chunk stays in the outbox until the
 * stream has it, so the next leader simply continues. Without a backlog, deliveries wait for a tick, so that each
 * carries many events.
 */
export class FeedForwarder {
  readonly #shards: ShardSet;
  readonly #keyspace: Pick<StrongCommands, 'submit'>;
  readonly #clock: Clock;
  readonly #later: NodeHost['later'];
  readonly #steps = new WeakMap<Shard, () => void>();
  readonly #progress = new WeakMap<ChangeFeed, Progress>();

  constructor(shards: ShardSet, keyspace: Pick<StrongCommands, 'submit'>, { clock, later }: NodeHost) {
    this.#later = later;
    this.#shards = shards;
    this.#keyspace = keyspace;
    this.#clock = clock;
  }

  tick(): void {
    for (const shard of this.#shards.all)
      if (shard.group.leads && shard.group.machine.shard.feeds.length > 0)
        shard.group.gaps.schedule(this.#steps.getOrInsertComputed(shard, () => () => this.#step(shard)));
  }

  #step(shard: Shard): void {
    if (!shard.group.leads) return;
    // All outboxes are read first, because a task may start the next entry.
    const due = shard.group.machine.feeds.all.flatMap(feed => {
      const progress = this.#progress.getOrInsertComputed(feed, () => ({ nextMs: 0, emptyAt: -1, hasBacklog: false }));
      const task = this.#clock.monotonicMs() >= progress.nextMs ? this.#nextTask(shard, feed, progress) : undefined;
      return task === undefined ? [] : { task, progress };
    });
    for (const { task, progress } of due) {
      progress.nextMs = Number.POSITIVE_INFINITY;
      runTask(task, problem => {
        progress.nextMs = problem === undefined ? 0 : this.#clock.monotonicMs() + RETRY_MS;
        if (problem === undefined && progress.hasBacklog) this.#later(() => this.tick());
      });
    }
  }

  #nextTask(shard: Shard, feed: ChangeFeed, progress: Progress): Task<void> | undefined {
    const { machine, lifeCycle } = shard.group;
    const generation = lifeCycle.generation.number;
    if (generation !== (machine.shard.feedGeneration.get() ?? FIRST_GENERATION.number))
      return this.#restart(shard, generation);
    // A lookup at each tick would keep the node from idling.
    if (progress.emptyAt === machine.databases.shared.version) return undefined;
    const delivery = feed.outbox.nextDelivery();
    if (delivery === undefined) progress.emptyAt = machine.databases.shared.version;
    progress.hasBacklog = feed.outbox.bytes >= BACKLOG_BYTES;
    return delivery && this.#deliver(shard, feed, feed.sender, delivery);
  }

  /** A shard that has recovered from a lost majority may have lost writes that consumers have seen. */
  *#restart({ id }: Shard, generation: number): Task<void> {
    yield* call(this.#shards, id, 'write', RESTART_FEEDS, generation);
  }

  *#deliver(shard: Shard, { stream, definition }: ChangeFeed, sender: string, { first, chunks }: Delivery): Task<void> {
    const command = commandOf(DELIVER_EVENTS, stream.key, definition.id, sender, first, ...chunks);
    const reply = yield* resultOf<Buffer>(done => this.#keyspace.submit(internalRequest('write', 0, command, done)));
    if (isErrorReply(reply)) throw new TaskError(errorIn(reply));
    yield* call(this.#shards, shard.id, 'write', TRIM_OUTBOX, definition.id, sender, first + chunks.length);
  }
}
