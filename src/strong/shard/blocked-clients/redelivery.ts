import type { StrongRequest } from '../../../engine-host/strong-request.ts';
import { nodeOfActor } from '../../../lib/identifier.ts';
import { END_OF_KEYS, FIRST_POSITION } from '../../../storage/operations/key-page.ts';
import { INTERNAL_INDEX } from '../../../types/dataset/databases.ts';
import { LegacyDeliveryTimers } from '../../machine/blocked-clients/legacy-deliveries.ts';
import { ownerOf, UNDO_POP } from '../../machine/blocked-clients/undoable-pops.ts';
import { internalRequest } from '../../machine/requests/internal-request.ts';
import type { ShardContext } from '../requests/shard-context.ts';

/** How long after its window a process must be back to resolve its pops itself. */
export const GRACE_MS = 5_000;

const SCAN_INTERVAL_MS = 500;
/** Records examined per scan. The next one continues there. */
const EXAMINED_PER_SCAN = 5_000;

/** On the leader: undoes the unconfirmed pops of processes that are gone (`undoable-pops.ts`). */
export class Redelivery {
  readonly #shard: ShardContext;
  readonly #legacy = new LegacyDeliveryTimers(GRACE_MS, EXAMINED_PER_SCAN);
  /**
   * Since when each record has been seen with its process absent, by its name in latin1: in this lap of the scan, and in
   * the last. A process that this node cannot reach may still be popping and confirming through another voter.
   */
  #orphans = new Map<string, number>();
  #formerOrphans = new Map<string, number>();
  #position = FIRST_POSITION;
  #nextScanMs = 0;
  /** The version of the keys at the last scan, if that found no record. An idle leader then looks up no keys. */
  #emptyAt: number | undefined;

  constructor(shard: ShardContext) {
    this.#shard = shard;
  }

  tick(): void {
    if (this.#shard.group.leads) this.#shard.group.gaps.schedule(this.#scan);
    // Without a leader no node could resolve its pops, so the timers restart.
    else for (const timers of [this.#orphans, this.#formerOrphans, this.#legacy]) timers.clear();
  }

  readonly #scan = (): void => {
    const { leads, machine } = this.#shard.group;
    const nowMs = this.#shard.host.clock.monotonicMs();
    if (!leads || nowMs < this.#nextScanMs) return;
    this.#nextScanMs = nowMs + SCAN_INTERVAL_MS;
    const { version } = machine.databases.shared;
    if (version === this.#emptyAt) return;
    const from = this.#position;
    const { keys, next } = machine.databases.forReading(INTERNAL_INDEX).list(from, EXAMINED_PER_SCAN, 'list');
    const requests = [...this.#undosOf(keys, nowMs), ...this.#legacy.putBacks(machine, nowMs)];
    this.#position = next === END_OF_KEYS ? FIRST_POSITION : next;
    if (next === END_OF_KEYS) [this.#formerOrphans, this.#orphans] = [this.#orphans, new Map()];
    const isEmpty = from === this.#position && keys.length + requests.length === 0 && this.#legacy.isEmpty;
    this.#emptyAt = isEmpty ? version : undefined;
    // If the entry is lost, a later scan finds the records again.
    if (requests.length > 0) this.#shard.group.propose(requests, () => {});
  };

  /** Whether the process is running, and this node can reach it. */
  #isPresent(actor: string): boolean {
    const node = nodeOfActor(actor);
    return this.#shard.host.processes.actorOf(node) === actor && this.#shard.voters.isReachable(node);
  }

  #undosOf(ids: readonly Buffer[], nowMs: number): readonly StrongRequest[] {
    return ids.flatMap(id => {
      const { actor, windowMs } = ownerOf(id);
      if (windowMs === 0 || this.#isPresent(actor)) return [];
      const name = id.toString('latin1');
      const sinceMs = this.#formerOrphans.get(name) ?? nowMs;
      this.#orphans.set(name, sinceMs);
      return nowMs - sinceMs < windowMs + GRACE_MS ? [] : internalRequest('write', 0, [Buffer.from(UNDO_POP), id]);
    });
  }
}
