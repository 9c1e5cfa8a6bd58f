import type { Log, LogFields } from '../../lib/ports/log.ts';
import type { NodeName, Outbox, PeerIdentity } from '../../lib/ports/outbox.ts';
import type { FaultMessage } from '../messages/fault-messages.ts';
import { type ControlMessage, encodeControl } from './control-messages.ts';
import type { FaultInjector } from './fault-injection.ts';

export interface PeerLinkEvents {
  /** The link to the peer is ready to send, and no injected fault cuts it. */
  up(peer: PeerIdentity): void;
  down(name: NodeName): void;
  faultsChanged(): void;
}

/** This node's links to its peers, as the rest of the node sees them: a link cut by fault injection counts as down. */
export class PeerLinks {
  readonly #faults: FaultInjector;
  readonly #outbox: Outbox;
  readonly #log: Log;
  readonly #events: PeerLinkEvents;
  /** The connected peers, and the subset whose link is not cut. */
  readonly #connected = new Map<NodeName, PeerIdentity>();
  readonly #linked = new Set<NodeName>();

  constructor(faults: FaultInjector, outbox: Outbox, log: Log, events: PeerLinkEvents) {
    this.#outbox = outbox;
    this.#log = log;
    this.#faults = faults;
    this.#events = events;
  }

  /** Whether this node has a link to the peer, cut or not. */
  isConnected(name: NodeName): boolean {
    return this.#connected.has(name);
  }

  /** The peer, if this node has a link to it that is not cut. */
  linked(name: NodeName): PeerIdentity | undefined {
    return this.#linked.has(name) ? this.#connected.get(name) : undefined;
  }

  /** @returns false if the message was certainly not sent. */
  send(to: NodeName, message: ControlMessage, isOrdered = false): boolean {
    if (message.kind !== 'drill' && this.#faults.isCut(to)) return false;
    const { head } = encodeControl(message);
    return isOrdered ? this.#outbox.sendOrdered(to, head) : this.#outbox.send(to, head);
  }

  connected(peer: PeerIdentity): void {
    this.#connected.set(peer.name, peer);
    if (!this.#faults.isEmpty) this.#sendFaults(peer.name);
    if (!this.#faults.isCut(peer.name)) this.#up(peer);
  }

  disconnected(name: NodeName): void {
    this.#connected.delete(name);
    if (this.#linked.delete(name)) this.#events.down(name);
  }

  /** Reports `up` again for every link that is not cut, for the benefit of newly created components. */
  reportAll(): void {
    for (const peer of this.#connected.values()) if (!this.#faults.isCut(peer.name)) this.#up(peer);
  }

  /** Isolates a node or cuts the link between two, or undoes that. */
  injectFault(about: readonly NodeName[], down: boolean, wallMs: number): void {
    this.#faults.issue(about, down, wallMs);
    this.#applyFaults({ about, down });
  }

  receiveFaults(message: FaultMessage): void {
    if (this.#faults.merge(message)) this.#applyFaults({ by: 'another node' });
  }

  #sendFaults(to: NodeName): void {
    this.send(to, { kind: 'drill', message: this.#faults.message });
  }

  /** Sends the changed orders to all peers, and reports the links that they cut or restore. */
  #applyFaults(fields: LogFields): void {
    this.#events.faultsChanged();
    this.#log.warn('a fault command has changed the injected faults', { ...fields, inForce: this.#faults.activeCount });
    for (const [name, peer] of this.#connected) {
      this.#sendFaults(name);
      if (!this.#faults.isCut(name)) {
        if (!this.#linked.has(name)) this.#up(peer);
      } else if (this.#linked.delete(name)) this.#events.down(name);
    }
  }

  #up(peer: PeerIdentity): void {
    this.#linked.add(peer.name);
    this.#events.up(peer);
  }
}
