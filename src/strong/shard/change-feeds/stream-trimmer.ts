import type { NodeHost } from '../../../engine-host/engine-host.ts';
import type { KeyspacePolicy } from '../../../engine-host/policy.ts';
import type { Group } from '../../member/group.ts';
import { trimsForWrites } from './stream-trims.ts';

/** A follower waits until a stream is this many times its free memory: the leader then has a higher limit, or none. */
const FOLLOWER_FACTOR = 4;

/** While no key can be evicted, trims the streams of a shard's feeds that are larger than the free memory. */
export class StreamTrimmer {
  readonly #group: Group;
  readonly #policy: KeyspacePolicy;
  readonly #host: NodeHost;
  readonly #freeBytes: () => number | undefined;
  /** Whether a step is scheduled, or its entry is in flight. */
  #isBusy = false;
  /** The inputs of the last step that found nothing to trim. A lookup at each tick would keep the node from idling. */
  #settled = { version: -1, maxBytes: 0 };

  /** @param freeBytes undefined if keys can be evicted. */
  constructor(group: Group, policy: KeyspacePolicy, host: NodeHost, freeBytes: () => number | undefined) {
    this.#group = group;
    this.#policy = policy;
    this.#host = host;
    this.#freeBytes = freeBytes;
  }

  /** Call this after entries have been applied, and at each tick. */
  check(): void {
    if (this.#isBusy || this.#policy.maxMemoryBytes === 0 || this.#group.machine.shard.feeds.length === 0) return;
    if (this.#dueLimits() === undefined) return;
    this.#isBusy = true;
    this.#host.soon(() => {
      this.#isBusy = false;
      this.#group.gaps.schedule(this.#step);
    });
  }

  /** Undefined unless a stream may exceed `maxBytes`. */
  #dueLimits(): { readonly freeBytes: number; readonly maxBytes: number } | undefined {
    const { leads, canServe, machine } = this.#group;
    const { version, bytes } = machine.databases.shared;
    const freeBytes = canServe && this.#policy.maxMemoryBytes > 0 ? this.#freeBytes() : undefined;
    if (freeBytes === undefined) return undefined;
    const maxBytes = (leads ? 1 : FOLLOWER_FACTOR) * freeBytes;
    const isSettled = version === this.#settled.version && maxBytes >= this.#settled.maxBytes;
    return isSettled || bytes <= maxBytes ? undefined : { freeBytes, maxBytes };
  }

  readonly #step = (): void => {
    const limits = this.#isBusy ? undefined : this.#dueLimits();
    if (limits === undefined) return;
    const { freeBytes, maxBytes } = limits;
    const { feeds, databases } = this.#group.machine;
    const trims = trimsForWrites(feeds.all, this.#policy.maxMemoryBytes, freeBytes, maxBytes);
    if (trims.length === 0) {
      this.#settled = { version: databases.shared.version, maxBytes };
      return;
    }
    // Set first: with a single voter the entry is applied synchronously.
    this.#isBusy = true;
    const requests = trims.map(({ request }) => request);
    this.#group.propose(requests, () => {
      this.#isBusy = false;
    });
  };
}
