import type { NodeHost } from '../../engine-host.ts';
import type { StrongMessage } from '../messages.ts';
import type { BlockedClient } from './wait-queue.ts';

/**
 * Combines what the leader must hear about this node's blocked clients into two messages per event-loop iteration. The
 * leader then goes through the clients of a key once for all of them.
 */
export class WaitReports {
  readonly #host: NodeHost;
  readonly #sendToLeader: (message: StrongMessage) => void;
  #waiting: BlockedClient[] = [];
  #left: number[] = [];
  #willSend = false;

  constructor(host: NodeHost, sendToLeader: (message: StrongMessage) => void) {
    this.#host = host;
    this.#sendToLeader = sendToLeader;
  }

  wait(clients: readonly BlockedClient[], areAll: boolean): void {
    if (areAll) {
      this.#send();
      this.#sendToLeader({ type: 'wait', actor: this.#host.actor, areAll, clients });
    } else {
      this.#waiting.push(...clients);
      this.#sendSoon();
    }
  }

  leave(ids: readonly number[]): void {
    this.#left.push(...ids);
    this.#sendSoon();
  }

  #sendSoon(): void {
    if (this.#willSend) return;
    this.#willSend = true;
    this.#host.soon(() => {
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
    if (left.length > 0) this.#sendToLeader({ type: 'leave', actor: this.#host.actor, ids: left });
    if (waiting.length > 0)
      this.#sendToLeader({ type: 'wait', actor: this.#host.actor, areAll: false, clients: waiting });
  }
}
