import type { BlockedClient } from './wait-queue.ts';

export interface ReportPorts {
  /** Runs the action at the end of this event-loop iteration, before messages are sent. */
  soon(action: () => void): void;
  wait(clients: readonly BlockedClient[], areAll: boolean): void;
  leave(ids: readonly number[]): void;
}

/**
 * Combines what the leader must hear about this node's blocked clients into two messages per event-loop iteration. The
 * leader then goes through the clients of a key once for all of them.
 */
export class WaitReports {
  readonly #ports: ReportPorts;
  #waiting: BlockedClient[] = [];
  #left: number[] = [];
  #willSend = false;

  constructor(ports: ReportPorts) {
    this.#ports = ports;
  }

  wait(clients: readonly BlockedClient[], areAll: boolean): void {
    if (areAll) {
      this.#send();
      this.#ports.wait(clients, true);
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
    this.#ports.soon(() => {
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
    if (left.length > 0) this.#ports.leave(left);
    if (waiting.length > 0) this.#ports.wait(waiting, false);
  }
}
