import { type Group, TICK_MS } from '../group/group.ts';
import type { GroupView } from '../group/group-view.ts';

const PROBE_EVERY_TICKS = 5;
/** With half of the voters dead, a shard is down after this many ticks without a sign of life. */
const CONFIRM_TICKS = 20;

/**
 * A circuit breaker for one of several shards. A connection gets its replies in order, so a request that waits for a dead
 * shard would delay those for healthy ones. A shard is down once this node has heard no leader and no probe has been
 * answered for a request's timeout, or briefly if the failure detector agrees.
 *
 * It counts ticks, not time, so that a pause of this process does not look like an outage.
 */
export class Outage {
  readonly #group: Group;
  readonly #view: GroupView;
  readonly #timeoutTicks: number;
  readonly #probe: (answered: () => void) => void;
  #silentTicks = 0;

  /** @param probe sends an empty read. Another voter may reach a leader that this node does not. */
  constructor(group: Group, view: GroupView, timeoutMs: number, probe: (answered: () => void) => void) {
    this.#group = group;
    this.#view = view;
    this.#timeoutTicks = Math.max(CONFIRM_TICKS, timeoutMs / TICK_MS);
    this.#probe = probe;
  }

  get isDown(): boolean {
    if (this.#silentTicks < CONFIRM_TICKS || this.#hasLeader) return false;
    if (this.#silentTicks >= this.#timeoutTicks) return true;
    const voters = this.#view.voters();
    return voters.length > 0 && 2 * voters.filter(({ alive }) => alive).length <= this.#view.voterCount;
  }

  get #hasLeader(): boolean {
    return this.#group.leader !== undefined || this.#view.hasHeardLeader;
  }

  /** Call this at each tick of the group. */
  tick(): void {
    if (this.#hasLeader) this.reset();
    else if (++this.#silentTicks % PROBE_EVERY_TICKS === 0) this.#probe(() => this.reset());
  }

  reset(): void {
    this.#silentTicks = 0;
  }
}
