import type { BusAddress } from '../../lib/ports/outbox.ts';

const SWITCH_MASTER = Buffer.from('+switch-master');

/** Clients choose their names for the master, so these are limited in number and length. */
const MAX_NAMES = 64;
const VALID_NAME = /^[!-~]{1,256}$/;

/**
 * Publishes `+switch-master`. Like a Redis Sentinel, each node notifies only its own subscribers. Clients ignore
 * messages about other master names, so there is one message for each name in use.
 */
export class MasterAnnouncer {
  readonly #configuredName: string;
  readonly #publish: (channel: Buffer, payload: Buffer) => void;
  /** The other names that clients have queried, the least recent first. */
  readonly #queriedNames = new Set<string>();
  #announced: BusAddress | undefined;

  constructor(configuredName: string, publish: (channel: Buffer, payload: Buffer) => void) {
    this.#configuredName = configuredName;
    this.#publish = publish;
  }

  addName(name: string): void {
    if (name === this.#configuredName || !VALID_NAME.test(name)) return;
    const names = this.#queriedNames;
    names.delete(name);
    if (names.add(name).size > MAX_NAMES) names.delete(names.values().next().value!);
  }

  /** Publishes the master's address if it has changed. */
  update(master: BusAddress): void {
    const before = this.#announced;
    this.#announced = master;
    if (before === undefined || (before.host === master.host && before.port === master.port)) return;
    for (const name of [this.#configuredName, ...this.#queriedNames])
      this.#publish(SWITCH_MASTER, Buffer.from(`${name} ${before.host} ${before.port} ${master.host} ${master.port}`));
  }
}
