import { isIP } from 'node:net';
import type { Log } from '../../lib/ports/log.ts';
import { type BusAddress, formatAddress } from '../../lib/ports/outbox.ts';
import { HOST_LOOKUP } from '../bus/host-lookup.ts';

/** Interval of DNS lookups while the node needs seeds. */
const RETRY_MS = 1000;
/** Nodes that start together find each other sooner. */
const WARN_AFTER_MS = 10_000;
const NO_SEED =
  'no node to join has answered: check that one runs, and that join has its bus port. A single node in protected mode accepts others only with the same cluster-secret';

/** Resolves a name to all its addresses. @throws when there are none, or no DNS server answers. */
export type LookUp = (host: string) => Promise<readonly { readonly address: string }[]>;

/**
 * Whether the node should dial its seeds: it has no cluster yet, has no link to any other member, or has no link to a
 * member that is alive. A member may have moved to an address that only the seeds know.
 *
 * @param others the other members; undefined while the node has no cluster.
 */
export function needsSeeds(
  others: readonly { readonly linked: boolean; readonly alive: boolean }[] | undefined,
): boolean {
  if (others === undefined) return true;
  const unlinked = others.filter(({ linked }) => !linked);
  return unlinked.length > 0 && (unlinked.length === others.length || unlinked.some(({ alive }) => alive));
}

/** Resolves the seeds of `--join` to addresses to dial. A name may have many addresses, and they may change. */
export class SeedFinder {
  readonly #join: readonly BusAddress[];
  readonly #log: Log;
  readonly #found: (address: BusAddress) => void;
  readonly #lookUp: LookUp;
  readonly #pending = new Set<BusAddress>();
  #timer: NodeJS.Timeout | undefined;
  #warnAtMs: number | undefined;
  /** The last logged error by host, so that a repeated one is logged once. */
  readonly #loggedErrors = new Map<string, string>();

  /** @param lookUp default: the system's resolver. */
  constructor(
    join: readonly BusAddress[],
    log: Log,
    found: (address: BusAddress) => void,
    lookUp: LookUp = HOST_LOOKUP.lookUp,
  ) {
    this.#join = join;
    this.#log = log;
    this.#found = found;
    this.#lookUp = lookUp;
  }

  /** Resolves all names now and then every second until `stop`. Idempotent. */
  start(): void {
    if (this.#join.length === 0 || this.#timer !== undefined) return;
    const round = (): void => {
      for (const seed of this.#join) {
        if (isIP(seed.host) === 0) void this.#resolve(seed);
        else this.#found(seed);
      }
    };
    this.#timer = setInterval(round, RETRY_MS);
    round();
  }

  /** Call this at each tick while the node has no cluster, and knows no other node. It warns once. */
  sawNoNode(nowMs: number): void {
    this.#warnAtMs ??= nowMs + WARN_AFTER_MS;
    if (nowMs < this.#warnAtMs || this.#join.length === 0) return;
    this.#warnAtMs = Number.POSITIVE_INFINITY;
    this.#log.warn(NO_SEED, { join: this.#join.map(formatAddress) });
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  /** Names are resolved independently, with at most one lookup in flight per name. */
  async #resolve(seed: BusAddress): Promise<void> {
    if (this.#pending.has(seed)) return;
    this.#pending.add(seed);
    const addresses = await this.#addressesOf(seed.host);
    this.#pending.delete(seed);
    if (this.#timer !== undefined) for (const host of addresses) this.#found({ host, port: seed.port });
  }

  async #addressesOf(host: string): Promise<readonly string[]> {
    try {
      const found = await this.#lookUp(host);
      return found.map(({ address }) => address);
    } catch (error) {
      const reason = (error as Error).message;
      if (reason !== this.#loggedErrors.get(host)) this.#log.warn('cannot look up a node to join', { host, reason });
      this.#loggedErrors.set(host, reason);
      return [];
    }
  }
}
