import type { Peer } from '../cluster/peers/peer.ts';
import type { KeyOperation } from '../commands/core/key-operation.ts';
import type { Origin } from '../commands/ports/subscriptions.ts';
import type { Clock } from '../lib/ports/clock.ts';
import type { ChannelSpace } from '../protocol/redis/channel-space.ts';
import { slotOf } from '../protocol/redis/slots.ts';
import type { OutcomeSink } from '../storage/operations/outcome.ts';
import type { SlotVector } from '../storage/records/slot-vector.ts';
import { EVENTS_OF_CLASS, type EventClass, eventsOf, type KeyEvent } from '../types/dataset/key-events.ts';

/** The longest channel name that the bus can carry. A longer key gets no `__keyspace@` notification. */
const MAX_CHANNEL_BYTES = 65_535;

const EVENT_CHANNEL = /^__key(space|event)@(\d+)__:/;

export interface EventSubject {
  readonly db: number;
  readonly key: Buffer;
}

/** The key that a message is an event of; undefined for any other message. @param channel in latin1. */
export function subjectOfEvent(channel: string, payload: Buffer): EventSubject | undefined {
  const [prefix, kind, db] = EVENT_CHANNEL.exec(channel) ?? [];
  if (prefix === undefined) return undefined;
  return { db: Number(db), key: kind === 'event' ? payload : Buffer.from(channel.slice(prefix.length), 'latin1') };
}

/** Publishes what an expiry has done to a key. @param event by default `expired`. */
export type ExpiryPublisher = (key: Buffer, event?: KeyEvent) => void;

type Publish = (space: ChannelSpace, channel: Buffer, payload: Buffer, origin: Origin | undefined) => void;

/** As `KeyedDatabase.originOf`. */
export type OriginOf = (db: number, slots: readonly number[], seen?: SlotVector) => Origin | undefined;

/** Publishes the keyspace notifications that `notify-keyspace-events` selects. */
export class KeyspaceEvents {
  /** Whether any notification is enabled. Hot paths check this first. */
  areOn = false;
  /** Whether any notification besides `expired` and `evicted` is enabled. */
  hasCommandEvents = false;
  readonly #publish: Publish;
  readonly #originOf: OriginOf | undefined;
  #selection = '';
  #events: ReadonlySet<KeyEvent> = new Set();
  #byKey = false;
  #byEvent = false;

  constructor(publish: Publish, originOf?: OriginOf) {
    this.#originOf = originOf;
    this.#publish = publish;
  }

  get selection(): string {
    return this.#selection;
  }

  /** @param selection as `parseEventSelection` returns it. */
  select(selection: string): void {
    this.#selection = selection;
    const classes = Object.keys(EVENTS_OF_CLASS) as EventClass[];
    this.#events = new Set(classes.flatMap(name => (selection.includes(name) ? EVENTS_OF_CLASS[name] : [])));
    this.#byKey = selection.includes('K');
    this.#byEvent = selection.includes('E');
    this.areOn = this.#events.size > 0 && (this.#byKey || this.#byEvent);
    this.hasCommandEvents = this.areOn && [...this.#events].some(event => event !== 'expired' && event !== 'evicted');
  }

  /** Wraps an operation's sink, so that a successful write publishes its notifications. */
  publishingAfterWrite(operation: KeyOperation, sink: OutcomeSink, clock: Clock): OutcomeSink {
    if (!this.hasCommandEvents || operation.kind !== 'write') return sink;
    const { db, key, mutation } = operation;
    return {
      complete: outcome => {
        sink.complete(outcome);
        if (outcome.status !== 'written' || !outcome.applied) return;
        for (const event of eventsOf(mutation, clock.wallMs())) this.publish(db, Buffer.from(key), event, outcome.seen);
      },
    };
  }

  /**
   * Returns the callback for keys that a leaderless replica has expired; undefined while notifications are off. Every
   * replica expires a key, and only the first live one publishes that.
   */
  publisherOfExpired(db: number, replicasOf: (slot: number) => readonly Peer[]): ExpiryPublisher | undefined {
    if (!this.areOn) return undefined;
    return (key, event = 'expired') => {
      const first = replicasOf(slotOf(key)).find(({ alive }) => alive);
      if (first?.isSelf) this.publish(db, key, event);
    };
  }

  has(event: KeyEvent): boolean {
    return this.#events.has(event);
  }

  /** @param seen as in `Outcome`. */
  publish(db: number, key: Buffer, event: KeyEvent, seen?: SlotVector): void {
    if (!this.#events.has(event)) return;
    const name = Buffer.from(event);
    const origin = this.#originOf?.(db, [slotOf(key)], seen);
    if (this.#byKey) {
      const channel = Buffer.concat([Buffer.from(`__keyspace@${db}__:`), key]);
      if (channel.length <= MAX_CHANNEL_BYTES) this.#publish('channel', channel, name, origin);
    }
    if (this.#byEvent) this.#publish('channel', Buffer.from(`__keyevent@${db}__:${event}`), key, origin);
  }
}
