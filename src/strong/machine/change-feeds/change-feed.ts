import type { Steps } from '../../../lib/steps.ts';
import { type Databases, INTERNAL_INDEX } from '../../../types/dataset/databases.ts';
import { FIRST_MAP } from '../shards/shard-map.ts';
import type { ShardState } from '../shards/shard-state.ts';
import type { FeedDefinition } from './definitions.ts';
import { EventBuffer, RESCAN } from './events.ts';
import { FeedStream } from './feed-stream.ts';
import { Inbox } from './inbox.ts';
import { type Delivery, Outbox } from './outbox.ts';

/**
 * One feed on one replica. Its events take one of two paths, each of which begins in the entry that causes them:
 *
 *     pending → stream                                       if this shard serves the stream's slot
 *     pending → outbox → FeedForwarder → inbox → stream      otherwise
 */
export class ChangeFeed {
  definition: FeedDefinition;
  /** Empty between entries. */
  readonly pending = new EventBuffer();
  readonly stream: FeedStream;
  readonly outbox: Outbox;
  readonly inbox: Inbox;
  readonly #shard: ShardState;

  constructor(definition: FeedDefinition, databases: Databases, shard: ShardState) {
    const { id, dbIndex, stream } = definition;
    this.definition = definition;
    this.stream = new FeedStream(databases.at(dbIndex), Buffer.from(stream, 'latin1'));
    this.outbox = new Outbox(databases.at(INTERNAL_INDEX), id);
    this.inbox = new Inbox(databases.at(INTERNAL_INDEX), id, this.stream.slot);
    this.#shard = shard;
  }

  /** Whether this shard serves the stream's slot. */
  get isLocal(): boolean {
    return this.#shard.serves(this.stream.slot);
  }

  /** Names this shard's outbox. A recovered shard numbers its chunks from 1 again. */
  get sender(): string {
    return `${this.#shard.id}/${this.#shard.feedGeneration.get() ?? 1}`;
  }

  covers(key: Buffer): boolean {
    const { prefix } = this.definition;
    for (let i = 0; i < prefix.length; i++) if (key[i] !== prefix.charCodeAt(i)) return false;
    return true;
  }

  get hasWork(): boolean {
    return !this.pending.isEmpty || this.stream.needsRepair;
  }

  /** Stores the pending events. */
  *publish(outboxLimitOf: (feed: ChangeFeed) => number): Steps<void> {
    const { map } = this.#shard;
    const { isLocal, stream, definition } = this;
    // A paused feed reports its `rescan` when it resumes.
    if (stream.needsRepair && (yield* stream.repair()) && isLocal && definition.classes !== '')
      yield* stream.append(RESCAN, definition.maxLength);
    if (isLocal && map !== FIRST_MAP) yield* this.#drainOutbox();
    for (const chunk of this.pending.take()) {
      if (isLocal) yield* stream.append(chunk, definition.maxLength);
      else this.outbox.add(chunk, map.version, outboxLimitOf(this));
      yield;
    }
  }

  /** The stream may just have moved here. New events must not overtake those that were on their way to it. */
  *#drainOutbox(): Steps<void> {
    for (let delivery = this.outbox.nextDelivery(); delivery !== undefined; delivery = this.outbox.nextDelivery()) {
      yield* this.receive(this.sender, delivery);
      this.outbox.removeBefore(delivery.first + delivery.chunks.length);
    }
  }

  receive(sender: string, delivery: Delivery): Steps<void> {
    return this.stream.append(this.inbox.accept(sender, delivery), this.definition.maxLength);
  }
}
