import type { NodeName } from '../../../lib/ports/outbox.ts';
import type { BlockedClient, StrongMessage } from '../../member/messages.ts';
import type { ShardContext } from '../requests/shard-context.ts';

/** How often all blocked clients are resent to the leader, in case a message was lost. */
export const RESEND_MS = 1_000;

/**
 * Combines what a leader must hear about this node's blocked clients into two messages per event-loop iteration. The
 * leader then goes through the clients of a key once for all of them.
 */
export class WaitReports {
  readonly #shard: ShardContext;
  #waiting: BlockedClient[] = [];
  #left: number[] = [];
  #willSend = false;
  /** The receiver of the last complete list, and when the next one is due. */
  #leader: NodeName | undefined;
  #resendMs = 0;

  constructor(shard: ShardContext) {
    this.#shard = shard;
  }

  /** Whether messages get to the leader and back. Otherwise it cannot wake this node's clients. */
  get reachesLeader(): boolean {
    return this.#shard.view.reachesLeader;
  }

  /** Registers a client. The message may be lost. */
  wait(client: BlockedClient): void {
    this.#waiting.push(client);
    this.#sendSoon();
  }

  /** Call this at each tick while there are clients. */
  resendIfDue(all: () => readonly BlockedClient[], nowMs: number): void {
    const { leader } = this.#shard.view;
    if (nowMs < this.#resendMs && leader === this.#leader) return;
    this.#leader = leader;
    this.#resendMs = nowMs + RESEND_MS;
    this.#send();
    this.#sendToLeader({ type: 'wait', actor: this.#shard.host.actor, areAll: true, clients: all() });
  }

  leave(id: number): void {
    this.#left.push(id);
    this.#sendSoon();
  }

  #sendSoon(): void {
    if (this.#willSend) return;
    this.#willSend = true;
    this.#shard.host.soon(() => {
      this.#willSend = false;
      this.#send();
    });
  }

  #send(): void {
    const left = this.#left;
    const gone = new Set(left);
    const waiting = this.#waiting.filter(({ id }) => !gone.has(id));
    this.#waiting = [];
    this.#left = [];
    if (left.length > 0) this.#sendToLeader({ type: 'leave', actor: this.#shard.host.actor, ids: left });
    if (waiting.length > 0)
      this.#sendToLeader({ type: 'wait', actor: this.#shard.host.actor, areAll: false, clients: waiting });
  }

  #sendToLeader(message: StrongMessage): void {
    const leader = this.#shard.view.leaderPeer;
    if (leader !== undefined) this.#shard.deliver(leader, message);
  }
}
