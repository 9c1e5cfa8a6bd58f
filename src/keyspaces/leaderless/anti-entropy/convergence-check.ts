import { DeadlineQueue } from '../../../lib/deadline-queue.ts';
import { milliseconds } from '../../../lib/milliseconds.ts';
import { SLOT_COUNT } from '../../../lib/slots.ts';
import type { Peer } from '../../../placement/peer.ts';
import { ConvergenceReply, ConvergenceRequest } from '../../../wire/convergence-messages.ts';
import type { ConvergenceResult } from '../../engine.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import { firstOperationId, isOfThisEpoch, type ReplicationContext } from '../keyspace/replication-context.ts';

interface PendingCheck {
  readonly startedMs: number;
  readonly keyspace: Keyspace;
  readonly waitsFor: Set<Peer>;
  readonly comparison: SlotComparison;
  readonly done: (result: ConvergenceResult) => void;
  sentMs: number;
}

/** Each check takes a few hundred KB. */
const MAX_PENDING = 8;
/** An unanswered request is sent again after 500 ms; the check fails after 5 s. */
const ASK_AGAIN_MS = 500;
const PATIENCE_MS = 5_000;

/**
 * Compares the digests of all replicas of a keyspace, slot by slot, for `COTERIE CONVERGED`. It changes nothing. Writes
 * on their way between replicas count as differences.
 */
export class ConvergenceCheck {
  readonly #context: ReplicationContext;
  readonly #pending: DeadlineQueue<PendingCheck>;

  constructor(context: ReplicationContext) {
    this.#context = context;
    this.#pending = new DeadlineQueue(firstOperationId(context));
  }

  /** @param done is called once, possibly before this call returns. */
  run(keyspace: Keyspace, done: (result: ConvergenceResult) => void): void {
    if (this.#pending.size >= MAX_PENDING) return done({ unavailable: 'too many convergence checks are running' });
    const nowMs = this.#context.clock.monotonicMs();
    const comparison = new SlotComparison(keyspace);
    const { peers } = this.#context;
    const waitsFor = new Set(peers.filter(peer => !peer.isSelf));
    const id = this.#pending.add({ startedMs: nowMs, sentMs: nowMs, keyspace, waitsFor, comparison, done });
    for (const peer of peers) {
      if (peer.isSelf) comparison.add(peer, held(keyspace, id));
      else if (!this.#ask(peer, id, keyspace)) return this.#giveUp(id, `${peer.name} cannot be reached`);
    }
    this.#finishIfComplete(id);
  }

  onRequest(from: Peer, { id, epoch, db }: ConvergenceRequest): void {
    const keyspace = this.#context.keyspaces.get(db);
    if (keyspace === undefined || !isOfThisEpoch(this.#context, from, epoch)) return;
    this.#context.send(from, this.#context.codec.encode(ConvergenceReply, held(keyspace, id)));
  }

  onReply(from: Peer, reply: ConvergenceReply): void {
    const check = this.#pending.get(reply.id);
    if (check === undefined || !check.waitsFor.delete(from)) return;
    check.comparison.add(from, reply);
    this.#finishIfComplete(reply.id);
  }

  /** The slots have other owners now, so the answers so far say nothing about them. */
  ringChanged(): void {
    this.#pending.forEachOlderThan(Number.POSITIVE_INFINITY, 0, (_, id) => this.#giveUp(id, 'the ring has changed'));
  }

  onLinkDown(peer: Peer): void {
    this.#pending.forEachOlderThan(Number.POSITIVE_INFINITY, 0, ({ waitsFor }, id) => {
      if (waitsFor.has(peer)) this.#giveUp(id, `${peer.name} cannot be reached`);
    });
  }

  tick(): void {
    const nowMs = this.#context.clock.monotonicMs();
    this.#pending.forEachOlderThan(nowMs, ASK_AGAIN_MS, (check, id) => {
      if (nowMs - check.sentMs < ASK_AGAIN_MS) return;
      check.sentMs = nowMs;
      for (const peer of check.waitsFor) this.#ask(peer, id, check.keyspace);
    });
    this.#pending.forEachOlderThan(nowMs, PATIENCE_MS, ({ waitsFor }, id) => {
      const names = [...waitsFor].map(({ name }) => name).join(', ');
      this.#giveUp(id, `${names} did not answer in ${milliseconds(PATIENCE_MS)}`);
    });
  }

  #ask(peer: Peer, id: number, { db }: Keyspace): boolean {
    return this.#context.send(
      peer,
      this.#context.codec.encode(ConvergenceRequest, { id, epoch: this.#context.epoch, db }),
    );
  }

  #finishIfComplete(id: number): void {
    const check = this.#pending.get(id);
    if (check === undefined || check.waitsFor.size > 0) return;
    this.#pending.remove(id);
    check.done({ differing: check.comparison.differing });
  }

  #giveUp(id: number, unavailable: string): void {
    const check = this.#pending.get(id);
    this.#pending.remove(id);
    check?.done({ unavailable });
  }
}

/** Collects for each slot whether the replicas that have answered agree. */
class SlotComparison {
  readonly #keyspace: Keyspace;
  /** The digest that arrived first for each slot: two words at index 2 × slot. */
  readonly #words = new Uint32Array(2 * SLOT_COUNT);
  readonly #hasDigest = new Uint8Array(SLOT_COUNT);
  readonly #differs = new Uint8Array(SLOT_COUNT);

  constructor(keyspace: Keyspace) {
    this.#keyspace = keyspace;
  }

  get differing(): number {
    return this.#differs.reduce((sum, differs) => sum + differs, 0);
  }

  add(peer: Peer, { words, rebuilding }: ConvergenceReply): void {
    const { placement } = this.#keyspace;
    for (let slot = 0; slot < SLOT_COUNT; slot++) {
      if (!placement.replicasOf(slot).includes(peer)) continue;
      const [low, high] = [2 * slot, 2 * slot + 1];
      if (this.#hasDigest[slot] === 0) {
        this.#hasDigest[slot] = 1;
        this.#words[low] = words[low]!;
        this.#words[high] = words[high]!;
      } else if (this.#words[low] !== words[low] || this.#words[high] !== words[high]) this.#differs[slot] = 1;
      if (rebuilding[slot] === 1) this.#differs[slot] = 1;
    }
  }
}

function held({ store, rebuild }: Keyspace, id: number): ConvergenceReply {
  const words = new Uint32Array(2 * SLOT_COUNT);
  const rebuilding = new Uint8Array(SLOT_COUNT);
  for (let slot = 0; slot < SLOT_COUNT; slot++) {
    if (store.slotRecords(slot) > 0) words.set(store.digests.of(slot), 2 * slot);
    if (rebuild.isPending(slot)) rebuilding[slot] = 1;
  }
  return { id, words, rebuilding };
}
