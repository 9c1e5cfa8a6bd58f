import { type CommandVersion, DATABASES_VERSION } from '../../../data/command-version.ts';
import { REDELIVERY_KEY } from '../../../lib/key-name.ts';
import type { Clock } from '../../../ports/clock.ts';
import { MINUS } from '../../../resp/ascii.ts';
import { CONFIRM, HDEL, recordName } from './in-flight-deliveries.ts';

export interface DeliveryPorts {
  readonly clock: Clock;
  /** The actor of this process. */
  readonly actor: string;
  /** `redelivery-window`. */
  readonly windowMs: number;
  version(): CommandVersion;
  write(dbIndex: number, command: readonly Buffer[], complete: (reply: Buffer) => void): void;
}

/** Confirms the deliveries to this node's clients, by deleting their records (`in-flight-deliveries.ts`). */
export class Deliveries {
  readonly #ports: DeliveryPorts;
  /** The time of each delivery, oldest first. */
  readonly #unconfirmed = new Map<Buffer, number>();
  #confirmed: Buffer[] = [];
  #writesInFlight = 0;
  #lastId = 0;

  constructor(ports: DeliveryPorts) {
    this.#ports = ports;
  }

  /** Whether the records of all deliveries have been deleted. */
  get areConfirmed(): boolean {
    return this.#unconfirmed.size + this.#confirmed.length + this.#writesInFlight === 0;
  }

  newRecord(): Buffer {
    return recordName(this.#ports.actor, ++this.#lastId, this.#ports.windowMs);
  }

  /** Registers a delivery to a client. @returns the function that confirms it. */
  delivered(record: Buffer): () => void {
    this.#unconfirmed.set(record, this.#ports.clock.monotonicMs());
    return () => this.#confirm(record);
  }

  #confirm(record: Buffer): void {
    if (this.#unconfirmed.delete(record)) this.#confirmed.push(record);
  }

  tick(): void {
    const { clock, windowMs, version, write } = this.#ports;
    for (const [record, sinceMs] of this.#unconfirmed) {
      if (clock.monotonicMs() - sinceMs < windowMs) break;
      this.#confirm(record);
    }
    const records = this.#confirmed;
    if (records.length === 0) return;
    this.#confirmed = [];
    const command = version() >= DATABASES_VERSION ? [Buffer.from(CONFIRM)] : [HDEL, REDELIVERY_KEY];
    this.#writesInFlight++;
    write(0, [...command, ...records], reply => {
      this.#writesInFlight--;
      if (reply[0] === MINUS && !reply.includes('WRONGTYPE')) this.#confirmed = this.#confirmed.concat(records);
    });
  }
}
