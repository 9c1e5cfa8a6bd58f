import type { MemberState } from '../../cluster/failure-detector/member.ts';
import { formatAddress, type NodeName, type PeerIdentity } from '../../lib/ports/outbox.ts';

/** The limit on tracked names. Above it, the oldest non-member is evicted. */
const MAX_NAMES = 4_096;

/** What SWIM knows about the members and their previous processes. */
export interface KnownIncarnations {
  memberOf(name: NodeName): object | undefined;
  isSuperseded(peer: Pick<PeerIdentity, 'name' | 'actor'>): boolean;
}

/**
 * Tracks which process is behind each peer's link. While a process was partitioned off, another may have taken its
 * name, and the cluster may have deleted data that the first still holds and collected the tombstones. Such a
 * superseded process is ignored and must exit.
 */
export class ProcessIncarnations {
  /** The actor of the last link from each peer. */
  readonly #actors = new Map<NodeName, string>();
  #supersededBecause: string | undefined;

  /** Why this process has been superseded; undefined if it has not. */
  get supersededBecause(): string | undefined {
    return this.#supersededBecause;
  }

  recordActor({ name, actor }: PeerIdentity, membership: KnownIncarnations | undefined): void {
    this.#actors.set(name, actor);
    if (this.#actors.size > MAX_NAMES) this.#evictOne(membership);
  }

  #evictOne(membership: KnownIncarnations | undefined): void {
    for (const name of this.#actors.keys())
      if (membership?.memberOf(name) === undefined) return void this.#actors.delete(name);
  }

  /** Whether the peer's link belongs to a superseded process. */
  isSuperseded(name: NodeName, membership: KnownIncarnations | undefined): boolean {
    const actor = this.#actors.get(name);
    return actor !== undefined && membership?.isSuperseded({ name, actor }) === true;
  }

  /** Stops this process like a superseded one. */
  halt(reason: string): void {
    this.#supersededBecause ??= reason;
  }

  superseded({ name, identity: { bus } }: MemberState): void {
    this.#supersededBecause = `another node has been started as ${name}, at ${formatAddress(bus)}, and replaces this one`;
  }
}
