import type { Clock } from '../../../ports/clock.ts';
import type { Group } from '../group/group.ts';
import { internalRequest } from '../requests/internal-request.ts';
import { deliveryRecords, PUT_BACK, windowMsOf } from './in-flight-deliveries.ts';

/** How long a node has to delete a delivery record after its window has ended. */
export const GRACE_MS = 5_000;

const SCAN_INTERVAL_MS = 500;
/** Records examined per scan. Later ones are reached as these are deleted. */
const EXAMINED_PER_SCAN = 5_000;

/** On the leader: pushes back the elements whose delivery was not confirmed in time (`in-flight-deliveries.ts`). */
export class Redelivery {
  readonly #group: Group;
  readonly #clock: Clock;
  /** When this leader first saw each record, by its name in latin1. */
  #seenMs = new Map<string, number>();
  #nextScanMs = 0;
  /** The version of the keys at the last scan, if that found no record. An idle leader then looks up no keys. */
  #emptyAt: number | undefined;

  constructor(group: Group, clock: Clock) {
    this.#group = group;
    this.#clock = clock;
  }

  tick(): void {
    // Without a leader no node could delete its records, so their timers restart.
    if (this.#group.leads) this.#group.betweenEntries(this.#scan);
    else this.#seenMs.clear();
  }

  readonly #scan = (): void => {
    const { leads, machine } = this.#group;
    const nowMs = this.#clock.monotonicMs();
    if (!leads || nowMs < this.#nextScanMs) return;
    this.#nextScanMs = nowMs + SCAN_INTERVAL_MS;
    const { version } = machine.databases.shared;
    if (version === this.#emptyAt) return;
    const seenMs = new Map<string, number>();
    const requests = machine.databases.filled.flatMap(({ dbIndex }) => {
      const overdue: Buffer[] = [];
      deliveryRecords(machine.keysAt(dbIndex))?.visit(0, EXAMINED_PER_SCAN, record => {
        const name = record.toString('latin1');
        const sinceMs = this.#seenMs.get(name) ?? nowMs;
        if (nowMs - sinceMs >= windowMsOf(name) + GRACE_MS) overdue.push(Buffer.from(record));
        else seenMs.set(name, sinceMs);
      });
      return overdue.length === 0 ? [] : internalRequest('write', dbIndex, [Buffer.from(PUT_BACK), ...overdue]);
    });
    this.#seenMs = seenMs;
    this.#emptyAt = seenMs.size + requests.length === 0 ? version : undefined;
    // If the entry is lost, the records' timers restart.
    if (requests.length > 0) this.#group.propose(requests, () => {});
  };
}
