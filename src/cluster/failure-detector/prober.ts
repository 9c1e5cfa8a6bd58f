import type { NodeName } from '../../lib/ports/outbox.ts';
import type { LocalHealth } from './local-health.ts';
import type { ProbeOrder } from './probe-order.ts';
import type { SwimTimings } from './swim-options.ts';

/**
 * What the prober needs from its caller. `ping` and `pingRequest` return false if the message was provably not sent.
 */
export interface ProberPorts {
  /** Whether the member is alive or suspect, and so should be probed. */
  mayBeAlive(name: NodeName): boolean;
  /** Whether the member can serve as a helper for indirect probes. */
  isAlive(name: NodeName): boolean;
  ping(to: NodeName, seq: number): boolean;
  pingRequest(to: NodeName, seq: number, target: NodeName): boolean;
  ack(to: NodeName, seq: number): void;
  nack(to: NodeName, seq: number): void;
  /** Both the direct and the indirect probes have failed. */
  unreachable(target: NodeName): void;
}

interface Probe {
  readonly target: NodeName;
  readonly seq: number;
  readonly sentMs: number;
  /** The direct ping could not be sent. */
  readonly unsent: boolean;
  /** The helpers that were sent a ping request and have not responded; undefined before the indirect probe. */
  silentHelpers: Set<NodeName> | undefined;
  asked: number;
  indirectAtMs: number;
  endsAtMs: number;
}

/** A ping on behalf of another member. */
interface Relay {
  readonly origin: NodeName;
  readonly originSeq: number;
  readonly target: NodeName;
  nackAtMs: number;
}

/** No extra probe starts while this many are in flight. */
const MAX_EXTRA_PROBES = 8;
/** The limit on relayed pings in flight. Further requests are dropped. */
const MAX_RELAYS = 1_024;

/**
 * SWIM's failure detector (§4.1): a ping, after the probe timeout ping requests to k helpers, and a verdict at the end
 * of the period. Probes of several members overlap and start at even intervals: their rate determines the detection
 * time, and their duration the false positive rate.
 *
 * All times scale with the local health. A failed probe raises the health score by the number of helpers that did not
 * even send a nack, because the fault may then be local (Lifeguard §IV.A).
 */
export class Prober {
  readonly #timings: SwimTimings;
  readonly #health: LocalHealth;
  readonly #order: ProbeOrder;
  readonly #ports: ProberPorts;
  /** The probes in flight, by sequence number. */
  readonly #probes = new Map<number, Probe>();
  #nextProbeMs = 0;
  #lastSeq = 0;
  readonly #relays = new Map<number, Relay>();

  constructor(timings: SwimTimings, health: LocalHealth, order: ProbeOrder, ports: ProberPorts) {
    this.#timings = timings;
    this.#health = health;
    this.#order = order;
    this.#ports = ports;
  }

  /** Sets the time of the first probe. */
  start(nowMs: number): void {
    this.#nextProbeMs = nowMs;
  }

  tick(nowMs: number): void {
    for (const probe of this.#probes.values()) {
      if (nowMs >= probe.endsAtMs) this.#fail(probe);
      else if (probe.silentHelpers === undefined && nowMs >= probe.indirectAtMs) this.#probeIndirectly(probe);
    }
    if (nowMs >= this.#nextProbeMs && this.#probes.size < this.#timings.probesPerInterval) this.#begin(nowMs);
    for (const [seq, relay] of this.#relays) {
      if (nowMs < relay.nackAtMs) continue;
      this.#relays.delete(seq);
      this.#ports.nack(relay.origin, relay.originSeq);
    }
  }

  /**
   * Probes a member now, unless it is already being probed, too many probes are in flight, or the ping cannot be sent.
   */
  probe(target: NodeName, nowMs: number): void {
    if (this.#probes.size >= MAX_EXTRA_PROBES || !this.#isDue(target)) return;
    const seq = this.#nextSeq();
    if (this.#ports.ping(target, seq)) this.#track(target, seq, nowMs, false);
  }

  /** Extends all deadlines after a local stall, so that acks delayed by it still count. */
  postpone(ms: number): void {
    this.#nextProbeMs += ms;
    for (const probe of this.#probes.values()) {
      probe.indirectAtMs += ms;
      probe.endsAtMs += ms;
    }
    for (const relay of this.#relays.values()) relay.nackAtMs += ms;
  }

  /** @returns when the ping was sent, if this is the target's direct ack; otherwise undefined. */
  onAck(from: NodeName, seq: number): number | undefined {
    const relay = this.#relays.get(seq);
    if (relay !== undefined) {
      if (from !== relay.target) return undefined;
      this.#relays.delete(seq);
      this.#ports.ack(relay.origin, relay.originSeq);
      return undefined;
    }
    const probe = this.#probes.get(seq);
    if (probe === undefined) return undefined;
    if (from !== probe.target && !probe.silentHelpers?.has(from)) return undefined;
    this.#probes.delete(seq);
    this.#health.add(-1);
    return from === probe.target ? probe.sentMs : undefined;
  }

  onNack(from: NodeName, seq: number): void {
    const probe = this.#probes.get(seq);
    if (probe?.silentHelpers?.delete(from)) this.#failEarly(probe);
  }

  onPingRequest(origin: NodeName, originSeq: number, target: NodeName, nowMs: number): void {
    if (this.#relays.size >= MAX_RELAYS) return;
    const seq = this.#nextSeq();
    if (!this.#ports.ping(target, seq)) return this.#ports.nack(origin, originSeq);
    this.#relays.set(seq, { origin, originSeq, target, nackAtMs: nowMs + this.#timings.probeTimeoutMs });
  }

  #begin(nowMs: number): void {
    const { probeIntervalMs, probesPerInterval } = this.#timings;
    const stretch = this.#health.multiplier;
    const spacingMs = (probeIntervalMs / probesPerInterval) * stretch;
    // Ticks are coarse: a late probe shortens the wait for the next one.
    this.#nextProbeMs = Math.max(this.#nextProbeMs, nowMs - spacingMs) + spacingMs;
    const target = this.#order.next(this.#isDue);
    if (target === undefined) return;
    const seq = this.#nextSeq();
    const unsent = !this.#ports.ping(target, seq);
    const probe = this.#track(target, seq, nowMs, unsent);
    if (unsent) this.#probeIndirectly(probe);
  }

  #track(target: NodeName, seq: number, nowMs: number, unsent: boolean): Probe {
    const { probeIntervalMs, probeTimeoutMs } = this.#timings;
    const stretch = this.#health.multiplier;
    const probe: Probe = {
      target,
      seq,
      sentMs: nowMs,
      unsent,
      silentHelpers: undefined,
      asked: 0,
      indirectAtMs: nowMs + probeTimeoutMs * stretch,
      endsAtMs: nowMs + probeIntervalMs * stretch,
    };
    this.#probes.set(seq, probe);
    return probe;
  }

  #probeIndirectly(probe: Probe): void {
    const helpers = this.#order.sample(
      this.#timings.indirectProbes,
      name => name !== probe.target && this.#ports.isAlive(name),
    );
    probe.silentHelpers = new Set();
    for (const helper of helpers)
      if (this.#ports.pingRequest(helper, probe.seq, probe.target)) probe.silentHelpers.add(helper);
    probe.asked = probe.silentHelpers.size;
    this.#failEarly(probe);
  }

  /** Fails a probe at once if the ping could not be sent and every helper has sent a nack. */
  #failEarly(probe: Probe): void {
    if (probe.unsent && probe.silentHelpers?.size === 0) this.#fail(probe);
  }

  #fail(probe: Probe): void {
    this.#probes.delete(probe.seq);
    this.#health.add(probe.asked > 0 ? (probe.silentHelpers?.size ?? 0) : 1);
    this.#ports.unreachable(probe.target);
  }

  readonly #isDue = (name: NodeName): boolean => {
    for (const { target } of this.#probes.values()) if (target === name) return false;
    return this.#ports.mayBeAlive(name);
  };

  #nextSeq(): number {
    this.#lastSeq = (this.#lastSeq + 1) >>> 0;
    return this.#lastSeq;
  }
}
