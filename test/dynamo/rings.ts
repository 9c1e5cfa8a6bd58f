import { Peer } from '../../src/cluster/peers/peer.ts';
import type { PeeredRing, Rings } from '../../src/cluster/replica-placement/rings.ts';
import { Ring } from '../../src/cluster/ring/ring.ts';
import { DEFAULT_REGION } from '../../src/lib/region.ts';

/** Builds rings of members with weight 1, with peers as seen by one of them. */
export class TestRings {
  readonly #self: string;
  readonly #regionOf: (name: string) => string;
  readonly #peers = new Map<string, Peer>();

  constructor(self: string, regionOf = (_: string) => DEFAULT_REGION) {
    this.#regionOf = regionOf;
    this.#self = self;
  }

  peer(name: string): Peer {
    let peer = this.#peers.get(name);
    if (peer === undefined) {
      peer = new Peer(name, name === this.#self);
      peer.region = this.#regionOf(name);
      peer.isRemote = peer.region !== this.#regionOf(this.#self);
      this.#peers.set(name, peer);
    }
    return peer;
  }

  ring(names: readonly string[]): PeeredRing {
    const ring = new Ring(names.map(name => ({ name, region: this.#regionOf(name), zone: '', weight: 1 })));
    return { ring, peers: ring.members.map(({ name }) => this.peer(name)) };
  }

  settled(names: readonly string[], epoch = 1): Rings {
    const isSingleNode = names.length === 1;
    return { epoch, phase: 'settled', isSingleNode, lost: new Set(), owners: this.ring(names), other: undefined };
  }

  changing(phase: 'merge' | 'pass', from: readonly string[], to: readonly string[], epoch: number): Rings {
    const [old, next] = [this.ring(from), this.ring(to)];
    const [owners, other] = phase === 'merge' ? [old, next] : [next, old];
    return { epoch, phase, isSingleNode: false, lost: new Set(), owners, other };
  }
}

export function namesTo(count: number): string[] {
  return Array.from({ length: count }, (_, i) => `n${i + 1}`);
}
