import type { Peer } from '../../cluster/peers/peer.ts';
import { type CatchingUp, decodeCauses, NODE_LANE } from '../../engine-host/causes.ts';
import { MalformedMessageError } from '../../lib/byte-reader.ts';
import { Fifo } from '../../lib/fifo.ts';
import type { Clock } from '../../lib/ports/clock.ts';
import type { Log } from '../../lib/ports/log.ts';
import { Reservation, type WorkingMemory } from '../../lib/working-memory.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import type { Cluster } from '../cluster/cluster.ts';

export interface HoldingPorts {
  readonly clock: Clock;
  readonly log: Log;
  readonly workingMemory: WorkingMemory;
  /** The longest time for which a message is held. */
  readonly timeoutMs: number;
  cluster(): Pick<Cluster, 'databaseOf' | 'peers' | 'version'> | undefined;
  /** Runs the action at the end of this event-loop iteration. */
  soon(action: () => void): void;
}

interface Held {
  readonly waits: readonly CatchingUp[];
  readonly sinceMs: number;
  /** When its writes next count as late. */
  lateMs: number;
  readonly bytes: number;
  readonly deliver: () => void;
}

/** Held messages take at most this much memory, and at most this share of the working heap. */
const MAX_BYTES = 64 << 20;
const HEAP_SHARE = 1 / 4;
/** The memory of a held message besides its payload, and that of each byte of its causes once they are decoded. */
const OVERHEAD_BYTES = 512;
const BYTES_PER_CAUSE_BYTE = 16;

/** A write that is still missing after this time is probably no longer in flight. */
const LATE_MS = 100;
const LOG_INTERVAL_MS = 10_000;

/**
 * Holds published messages, keyspace events and invalidations until no read through this node can miss their causes.
 *
 * The messages of a *lane* are delivered in order, and lanes do not wait for each other. At the limit of time or memory
 * a message is delivered without its causes. None is dropped.
 */
export class HeldMessages {
  readonly #ports: HoldingPorts;
  /** By sender and lane, except that all senders share `NODE_LANE`. None is empty. */
  readonly #lanes = new Map<string, Fifo<Held>>();
  readonly #memory: Reservation;
  #count = 0;
  #willRecheck = false;
  #nextLogMs = 0;
  #stopMs: number | undefined;

  constructor(ports: HoldingPorts) {
    this.#ports = ports;
    this.#memory = new Reservation(ports.workingMemory, 'external');
  }

  get timeoutMs(): number {
    return this.#ports.timeoutMs;
  }

  /** Whether there are other members, and all can decode causes. */
  get isInUse(): boolean {
    const cluster = this.#ports.cluster();
    return cluster !== undefined && cluster.version >= SINCE.causes && cluster.peers.length > 1;
  }

  /**
   * @param from undefined for this node.
   * @param bytes the memory that `deliver` retains.
   * @param deliver is called once, possibly at once.
   */
  add(from: Peer | undefined, lane: number, causes: Buffer, bytes: number, deliver: () => void): void {
    const waits = this.#waitsFor(causes, from).filter(each => !each.isDone());
    const name = lane === NODE_LANE ? '' : `${from?.name ?? ''} ${lane}`;
    if (waits.length === 0 && !this.#lanes.has(name)) return deliver();
    const sinceMs = this.#ports.clock.monotonicMs();
    const held = {
      waits,
      sinceMs,
      lateMs: sinceMs + LATE_MS,
      bytes: OVERHEAD_BYTES + BYTES_PER_CAUSE_BYTE * causes.length + bytes,
      deliver,
    };
    const queue = this.#lanes.getOrInsertComputed(name, () => new Fifo());
    queue.put(held);
    this.#count++;
    this.#memory.resize(this.#memory.bytes + held.bytes);
    if (this.#isFull) this.#release(name, queue);
  }

  #waitsFor(causes: Buffer, from: Peer | undefined): readonly CatchingUp[] {
    const waits: CatchingUp[] = [];
    try {
      for (const [db, part] of decodeCauses(causes)) {
        const database = this.#ports.cluster()?.databaseOf(db);
        const wait = database?.commands === undefined ? database?.catchUpWith?.(part, from) : undefined;
        if (wait !== undefined) waits.push(wait);
      }
    } catch (error) {
      if (!(error instanceof MalformedMessageError)) throw error;
      this.#warn(`ignored the causes of a message: ${error.message}`);
    }
    return waits;
  }

  /** One message of any size can be held. */
  get #isFull(): boolean {
    const maxBytes = Math.min(MAX_BYTES, HEAP_SHARE * this.#ports.workingMemory.limitOf('heap'));
    return this.#count > 1 && this.#memory.bytes > maxBytes;
  }

  /** Call this when writes, or responses about them, may have arrived. */
  recheck(): void {
    if (this.#count === 0 || this.#willRecheck) return;
    this.#willRecheck = true;
    this.#ports.soon(() => {
      this.#willRecheck = false;
      for (const [name, lane] of this.#lanes) this.#release(name, lane);
    });
  }

  /** For a graceful stop. @returns whether a message that had arrived by the first call is still held. */
  drain(): boolean {
    this.#stopMs ??= this.#ports.clock.monotonicMs();
    return this.#lanes.values().some(lane => lane.peek()!.sinceMs <= this.#stopMs!);
  }

  tick(): void {
    if (this.#count === 0) return;
    for (const [name, lane] of this.#lanes) this.#release(name, lane);
    const nowMs = this.#ports.clock.monotonicMs();
    for (const lane of this.#lanes.values()) {
      const held = lane.peek()!;
      const isLate = nowMs >= held.lateMs;
      if (isLate) held.lateMs = nowMs + LATE_MS;
      for (const wait of held.waits) wait.retry(isLate);
    }
  }

  #release(name: string, lane: Fifo<Held>): void {
    const overdueMs = this.#ports.clock.monotonicMs() - this.timeoutMs;
    for (let held = lane.peek(); held !== undefined; held = lane.peek()) {
      if (!held.waits.every(wait => wait.isDone())) {
        if (held.sinceMs > overdueMs && !this.#isFull) break;
        const limit = held.sinceMs > overdueMs ? 'too many are held' : 'session-timeout has passed';
        this.#warn(`delivered a message before the writes that it announces: ${limit}`);
        for (const wait of held.waits) wait.cancel?.();
      }
      lane.drop();
      if (lane.isEmpty) this.#lanes.delete(name);
      this.#count--;
      this.#memory.resize(this.#memory.bytes - held.bytes);
      held.deliver();
    }
  }

  #warn(event: string): void {
    const nowMs = this.#ports.clock.monotonicMs();
    if (nowMs < this.#nextLogMs) return;
    this.#nextLogMs = nowMs + LOG_INTERVAL_MS;
    this.#ports.log.warn(event, { held: this.#count });
  }
}
