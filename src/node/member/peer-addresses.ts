import type { MemberState } from '../../cluster/failure-detector/member.ts';
import { type ClusterMember, isSameAddress } from '../../cluster/topology/cluster.ts';
import type { BusAddress, NodeName, Outbox } from '../../lib/ports/outbox.ts';

/** How long links to former members are kept. */
const FORMER_LINK_MS = 15_000;

/** Tracks the bus addresses of the other members, and keeps links to these addresses only. */
export class PeerAddresses {
  readonly #self: NodeName;
  readonly #outbox: Outbox;
  /** The last known bus address of each member. */
  readonly #addresses = new Map<NodeName, BusAddress>();
  /** The addresses of former members, and how long their links are kept, so that they can learn of their removal. */
  readonly #former = new Map<NodeName, { readonly address: BusAddress; readonly untilMs: number }>();

  constructor(self: NodeName, outbox: Outbox) {
    this.#self = self;
    this.#outbox = outbox;
  }

  /** Sets the current members. New ones are dialled at the address in the member list. */
  setMembers(members: readonly ClusterMember[], nowMs: number): void {
    const names = new Set(members.map(({ name }) => name));
    for (const [name, address] of this.#addresses) {
      if (names.has(name)) continue;
      this.#addresses.delete(name);
      this.#former.set(name, { address, untilMs: nowMs + FORMER_LINK_MS });
    }
    for (const { name, bus } of members) {
      this.#former.delete(name);
      if (name === this.#self || this.#addresses.has(name)) continue;
      this.#addresses.set(name, bus);
      this.#outbox.dial(bus);
    }
  }

  /** Call this about every 100 ms. */
  tick(nowMs: number): void {
    for (const [name, { address, untilMs }] of this.#former) {
      if (nowMs < untilMs) continue;
      this.#former.delete(name);
      this.disconnectIfUnused(address);
    }
  }

  /** Called when SWIM updates a member. If its address has changed, dials the new one and disconnects the old one. */
  memberChanged({ name, identity }: MemberState): void {
    const before = this.#addresses.get(name);
    if (before === undefined) return;
    this.#addresses.set(name, identity.bus);
    if (isSameAddress(before, identity.bus)) return;
    this.#outbox.dial(identity.bus);
    this.disconnectIfUnused(before);
  }

  /** Closes the link to this address, unless a member uses it. */
  disconnectIfUnused(address: BusAddress): void {
    const isInUse = [...this.#addresses.values()].some(other => isSameAddress(other, address));
    if (!isInUse) this.#outbox.disconnect(address);
  }
}
