import type { Random } from '../../lib/ports/random.ts';
import { randomChance, randomFraction } from '../../lib/random.ts';
import type { FaultCounts, FaultRates } from './fault-kinds.ts';

/** Latency without faults, one way: uniform in [base, base + jitter). */
const BASE_DELAY_MS = 0.2;
const JITTER_MS = 0.4;
const SLOW_JITTER_MS = 15;
/** The maximum of a long delay; most are much shorter. */
const LONG_DELAY_MS = 2_000;
/** The maximum delay of a reordered message. */
const REORDERING_MS = 150;
/** The maximum multiplier of the rates. The multiplier is 3u² for a uniform u, so its mean is 1. */
const MAX_SEVERITY = 3;

/** What happens to one message: a lost one has no copy, a duplicated one two. */
export interface MessageFate {
  /** The latency in milliseconds of each copy that arrives. */
  readonly delaysMs: readonly number[];
  /** Whether it stays in order with the other messages of its link. */
  readonly inOrder: boolean;
}

/** Injects faults into individual messages. Their severity varies over time: see `changeSeverity`. */
export class MessageFaults {
  /** Whether the network is slow, which is no fault: messages still arrive in order, and long before any timeout. */
  isSlow = false;
  readonly #random: Random;
  readonly #rates: FaultRates;
  readonly #counts: FaultCounts;
  #severity = 0;

  constructor(random: Random, rates: FaultRates, counts: FaultCounts) {
    this.#random = random;
    this.#rates = rates;
    this.#counts = counts;
  }

  /** Begins a storm with average severity, so that every requested kind occurs even in the shortest one. */
  begin(): void {
    this.#severity = 1;
  }

  changeSeverity(): void {
    this.#severity = MAX_SEVERITY * randomFraction(this.#random) ** 2;
  }

  calm(): void {
    this.#severity = 0;
  }

  /** A latency without faults, one way. */
  latencyMs(): number {
    return BASE_DELAY_MS + (this.isSlow ? SLOW_JITTER_MS : JITTER_MS) * randomFraction(this.#random);
  }

  fate(): MessageFate {
    const latencyMs = this.latencyMs();
    if (this.#severity === 0) return { delaysMs: [latencyMs], inOrder: true };
    if (this.#occurs('loss')) return LOST;
    let delayMs = latencyMs;
    if (this.#occurs('delay')) delayMs += LONG_DELAY_MS * randomFraction(this.#random) ** 3;
    const overtaken = this.#occurs('reordering');
    if (overtaken) delayMs += REORDERING_MS * randomFraction(this.#random) ** 2;
    if (!this.#occurs('duplication')) return { delaysMs: [delayMs], inOrder: !overtaken };
    return { delaysMs: [delayMs, delayMs + LONG_DELAY_MS * randomFraction(this.#random) ** 4], inOrder: !overtaken };
  }

  #occurs(kind: 'loss' | 'delay' | 'reordering' | 'duplication'): boolean {
    const rate = this.#rates[kind];
    if (rate === 0 || !randomChance(this.#random, Math.min(0.9, rate * this.#severity))) return false;
    this.#counts[kind]++;
    return true;
  }
}

const LOST: MessageFate = { delaysMs: [], inOrder: true };
