import type { Origin } from '../../commands/ports/subscriptions.ts';
import type { TransactionHost } from '../../engine-host/engine-host.ts';
import type { ChannelSpace } from '../../protocol/redis/channel-space.ts';
import { inFrontOf, isFailure, type Outcome, type OutcomeSink } from '../../storage/operations/outcome.ts';

interface Message {
  readonly space: ChannelSpace;
  readonly channel: Buffer;
  readonly payload: Buffer;
}

/** A script's message, or an action that publishes a keyspace event. */
export type Publication = Message | (() => void);

/** A transaction that has committed, and waits for its turn to publish. */
interface Turn {
  /** Set once its outcome is known. */
  finish: (() => void) | undefined;
}

/**
 * Publishes the messages and keyspace events of transactions, once their changes are acknowledged. Acknowledgements can
 * overtake each other, so a transaction with messages also waits for the earlier ones of its slot.
 */
export class Publisher {
  readonly #host: Pick<TransactionHost, 'clock' | 'originOf' | 'publish' | 'publishAndConfirm'>;
  readonly #db: number;
  /** By slot, in commit order. */
  readonly #turns = new Map<number, Set<Turn>>();

  constructor(host: TransactionHost, db: number) {
    this.#db = db;
    this.#host = host;
  }

  /**
   * Call this when the transaction commits.
   *
   * @param isAwaited whether `sink` gets the outcome only when the subscribers' nodes have the messages. Otherwise the
   * connection's next message, which may leave from another node, could overtake them.
   * @returns the sink for the outcome, and a function to call if the changes are not stored after all.
   */
  begin(
    publications: readonly Publication[],
    slot: number | undefined,
    isAwaited: boolean,
    sink: OutcomeSink,
  ): { readonly sink: OutcomeSink; readonly cancel?: () => void } {
    if (publications.length === 0) return { sink };
    const sinceMs = this.#host.clock.monotonicMs();
    const finish = (outcome: Outcome): void => {
      if (isFailure(outcome)) return sink.complete(outcome);
      const origin = slot === undefined ? undefined : this.#host.originOf?.(this.#db, [slot]);
      const waitMs = this.#publish(publications, origin, isAwaited, () => sink.complete(outcome));
      if (waitMs > 0) sink.extendDeadline?.(Math.ceil(this.#host.clock.monotonicMs() - sinceMs) + waitMs);
    };
    if (slot === undefined || publications.every(each => typeof each === 'function'))
      return { sink: inFrontOf(sink, finish) };
    const turn: Turn = { finish: undefined };
    const turns = this.#turns.getOrInsertComputed(slot, () => new Set()).add(turn);
    const complete = (outcome: Outcome): void => {
      if (!turns.has(turn)) return finish(outcome);
      turn.finish = () => finish(outcome);
      this.#advance(slot);
    };
    const cancel = (): void => {
      turns.delete(turn);
      this.#advance(slot);
    };
    return { sink: inFrontOf(sink, complete), cancel };
  }

  #advance(slot: number): void {
    const turns = this.#turns.get(slot);
    for (const turn of turns ?? []) {
      if (turn.finish === undefined) return;
      turns!.delete(turn);
      turn.finish();
    }
    if (this.#turns.get(slot)?.size === 0) this.#turns.delete(slot);
  }

  /** @returns the longest time until it calls `done`; 0 if it has. */
  #publish(
    publications: readonly Publication[],
    origin: Origin | undefined,
    isAwaited: boolean,
    done: () => void,
  ): number {
    // One more, so that `done` is called after the last has been sent.
    let left = 1;
    let waitMs = 0;
    const confirmed = (): void => void (--left === 0 && done());
    for (const each of publications) {
      if (typeof each === 'function') each();
      else if (!isAwaited) this.#host.publish(each.space, each.channel, each.payload, origin);
      else {
        left++;
        waitMs = this.#host.publishAndConfirm(each.space, each.channel, each.payload, confirmed, origin);
      }
    }
    confirmed();
    return left === 0 ? 0 : waitMs;
  }
}
