import { NO_BYTES } from '../../lib/own-bytes.ts';
import type { Steps } from '../../lib/steps.ts';
import type { Idempotency, ProducedMessage } from '../../protocol/rdb/streams.ts';
import type { SortedMap } from '../collections/interfaces.ts';
import { idAt, type StreamId } from './stream-id.ts';
import {
  endOf,
  idIn,
  keysWith,
  keyWithId,
  keyWithProducer,
  MESSAGES,
  MESSAGES_BY_AGE,
  MESSAGES_BY_PRODUCER,
  messageIn,
  messageKey,
  messageKeys,
  type Positions,
} from './stream-keys.ts';

/** More than one, so that expired messages are removed faster than new ones arrive. */
const REMOVALS_PER_ADD = 4;

/**
 * The recent messages of a stream's idempotent producers, in its sorted map (`stream-keys.ts`). A message expires by
 * the time in its entry's ID. It is ignored from then on, and removed when later messages are added.
 */
export class Producers {
  readonly #map: SortedMap;
  readonly #maxSize: number;
  /** Messages with lower IDs have expired. */
  readonly #oldestId: StreamId;

  constructor(map: SortedMap, { durationSeconds, maxSize }: Idempotency, nowMs: number) {
    this.#map = map;
    this.#maxSize = maxSize;
    this.#oldestId = idAt(Math.max(0, nowMs - 1000 * durationSeconds + 1));
  }

  /** The ID of the entry that the message has added; undefined if the message is unknown or has expired. */
  idOf(producer: Buffer, message: Buffer): StreamId | undefined {
    const id = this.#storedId(producer, message);
    return id !== undefined && id >= this.#oldestId ? id : undefined;
  }

  /** Records a message. A producer that has too many loses its oldest. */
  add(added: ProducedMessage): void {
    const former = this.#storedId(added.producer, added.message);
    if (former !== undefined) this.#remove({ ...added, id: former });
    const expired = this.#firstLive - this.#map.countBefore(MESSAGES_BY_AGE);
    for (let left = Math.min(expired, REMOVALS_PER_ADD); left > 0; left--)
      this.#remove(this.at(this.#map.countBefore(MESSAGES_BY_AGE)));
    const { from, count } = this.#messagesOf(added.producer);
    if (count >= this.#maxSize) this.#remove(this.at(from));
    const [key, ...indexKeys] = messageKeys(added);
    this.#map.set(key, keyWithId(NO_BYTES, added.id));
    for (const indexKey of indexKeys) this.#map.set(indexKey, NO_BYTES);
  }

  /** The number of messages that have not expired. */
  get messageCount(): number {
    return endOf(this.#map, MESSAGES_BY_AGE) - this.#firstLive;
  }

  /** For each producer with a message that has not expired, the positions of its messages, oldest first. */
  *list(): Steps<readonly Positions[]> {
    const producers: Positions[] = [];
    const { from, count } = keysWith(this.#map, MESSAGES_BY_PRODUCER);
    for (let position = from; position < from + count;) {
      const messages = this.#messagesOf(this.at(position).producer);
      position += messages.count;
      if (this.at(position - 1).id >= this.#oldestId) producers.push(messages);
      yield;
    }
    return producers;
  }

  /** The message at a position of the map that belongs to one of the indexes. */
  at(position: number): ProducedMessage {
    let found: ProducedMessage | undefined;
    this.#map.visit(position, 1, key => {
      found = messageIn(Buffer.from(key));
    });
    return found!;
  }

  /** All elements of the map that belong to producers. */
  get elements(): Positions {
    const from = this.#map.countBefore(MESSAGES);
    return { from, count: endOf(this.#map, MESSAGES_BY_AGE) - from };
  }

  get #firstLive(): number {
    return this.#map.countBefore(keyWithId(MESSAGES_BY_AGE, this.#oldestId));
  }

  #messagesOf(producer: Buffer): Positions {
    return keysWith(this.#map, keyWithProducer(MESSAGES_BY_PRODUCER, producer));
  }

  #storedId(producer: Buffer, message: Buffer): StreamId | undefined {
    const saved = this.#map.get(messageKey(producer, message));
    return saved && idIn(saved, NO_BYTES);
  }

  #remove(message: ProducedMessage): void {
    for (const key of messageKeys(message)) this.#map.delete(key);
  }
}
