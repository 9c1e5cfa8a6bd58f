import { Bootstrap } from '../../../src/cluster/bootstrap/bootstrap.ts';
import type { BootstrapMessage } from '../../../src/cluster/bootstrap/bootstrap-messages.ts';
import type { BootstrapEvent, BootstrapPorts } from '../../../src/cluster/bootstrap/bootstrap-ports.ts';
import type { BusAddress, PeerIdentity } from '../../../src/lib/ports/outbox.ts';
import { randomHex } from '../../../src/lib/random.ts';
import { NEWEST_VERSION } from '../../../src/protocol/redis/log-version.ts';

export interface Sent {
  readonly from: string;
  readonly to: string;
  readonly message: BootstrapMessage;
}

/** A process that wants to bootstrap a cluster, and what it has done. Its owner carries its messages. */
export class BootstrapProcess {
  readonly core: Bootstrap;
  readonly identity: PeerIdentity;
  readonly events: BootstrapEvent[] = [];
  readonly dialled: BusAddress[] = [];
  readonly hungUp: BusAddress[] = [];
  /** Its own clock, unless all processes share one. */
  nowMs = 0;
  /** Whether it has ever proposed or promised. */
  committed = false;

  constructor(
    { name, bus, ...options }: { name: string; bus: BusAddress; expectNodes: number; alone: boolean },
    ports: Pick<BootstrapPorts, 'random' | 'send'> & Partial<Pick<BootstrapPorts, 'dial' | 'join' | 'event'>>,
  ) {
    const actor = `${name}.${randomHex(ports.random, 4)}`;
    this.identity = { name, actor, clusterId: '', bus, client: bus, zone: 'z', weight: 1 };
    this.core = new Bootstrap(
      { self: this.identity, replaces: undefined, keyspaces: [], ...options },
      {
        commonVersion: () => NEWEST_VERSION,
        dial: address => this.dialled.push(address),
        disconnect: address => this.hungUp.push(address),
        join: () => 'the ring cannot change',
        ...ports,
        send: (to, message) => {
          this.committed ||= message.type === 'promise' || message.type === 'propose';
          return ports.send(to, message);
        },
        event: event => {
          this.events.push(event);
          ports.event?.(event);
        },
      },
    );
  }

  /** Makes the link from this process to another. */
  linkTo(peer: BootstrapProcess): void {
    peer.core.heard(this.#announced);
    this.core.linkUp(peer.#announced);
  }

  get #announced(): PeerIdentity {
    return { ...this.identity, clusterId: this.core.cluster?.id ?? '' };
  }
}
