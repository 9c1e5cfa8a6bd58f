import { EVENTUAL, QUORUM } from '../dynamo/test-network.ts';
import { LinkedNodes } from './linked-nodes.ts';
import type { Envelope } from './test-nodes.ts';

interface Lane {
  readonly waiting: Envelope[];
  bytes: number;
  /** What the link has carried of the first waiting message. */
  carried: number;
}

/** Three nodes with first owners. The long lane of each link has a limited rate, and short messages overtake it. */
export class SlowLinks extends LinkedNodes {
  /** The rate of a link, such as `n1>n2`. */
  bytesPerMs: (link: string) => number = () => 2_000;
  /** The bytes of all messages, and the most that have waited for one link. */
  sentBytes = 0;
  peakBytes = 0;
  readonly #lanes = new Map<string, Lane>();

  constructor() {
    super({ keyspaces: [EVENTUAL, QUORUM].map(policy => ({ ...policy, coordinator: 'first' })) });
    this.lost = envelope => this.#holds(envelope);
  }

  /** The value in a node's own store. */
  valueAt(name: string, db: number, key: string): Buffer | undefined {
    const value = this.heldAt(name, key, db)?.value;
    return value && Buffer.from(value);
  }

  override waitingBytes(from: string, to: string): number {
    if (!(#lanes in this)) return 0;
    return this.#lanes.get(`${from}>${to}`)?.bytes ?? 0;
  }

  #holds(envelope: Envelope): boolean {
    const { from, to, bytes, isInLongLane } = envelope;
    const lane = this.#lanes.getOrInsertComputed(`${from}>${to}`, () => ({ waiting: [], bytes: 0, carried: 0 }));
    this.sentBytes += bytes.length;
    if (!isInLongLane || (lane.bytes === 0 && bytes.length < 1000)) return false;
    lane.waiting.push(envelope);
    lane.bytes += bytes.length;
    this.peakBytes = Math.max(this.peakBytes, lane.bytes);
    return true;
  }

  override advance(ms: number): void {
    // The constructor of `LinkedNodes` lets time pass.
    if (!(#lanes in this)) return super.advance(ms);
    for (let passed = 0; passed < ms; passed += 20) {
      for (const [link, lane] of this.#lanes) this.#carry(lane, 20 * this.bytesPerMs(link));
      super.advance(20);
    }
  }

  #carry(lane: Lane, budget: number): void {
    lane.carried += budget;
    while (lane.waiting.length > 0 && lane.waiting[0]!.bytes.length <= lane.carried) {
      const envelope = lane.waiting.shift()!;
      lane.carried -= envelope.bytes.length;
      lane.bytes -= envelope.bytes.length;
      this.deliver(envelope);
    }
    if (lane.waiting.length === 0) lane.carried = 0;
  }
}
