import type { Peer } from '../../cluster/peers/peer.ts';
import { type PollPolicy, Polls } from '../../cluster/peers/polls.ts';
import type { ConvergenceResult } from '../../engine/database.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import { isOfThisEpoch, type ReplicationContext } from '../keyspace/replication-context.ts';
import { ConvergenceReply, ConvergenceRequest } from '../wire/sync-messages.ts';

type Reply = Omit<ConvergenceReply, 'id'>;

/** Each check takes a few hundred KB. */
const MAX_PENDING = 8;
const POLL_POLICY: PollPolicy = { timeoutMs: 5_000, resendMs: 500, needsAllLinks: true };

/**
 * Compares the digests of all replicas of a keyspace, slot by slot, for `COTERIE CONVERGED`. Read-only. Writes in
 * flight between replicas count as differences.
 */
export class ConvergenceCheck {
  readonly #context: ReplicationContext;
  readonly #polls: Polls<ConvergenceReply>;

  constructor(context: ReplicationContext) {
    this.#context = context;
    this.#polls = new Polls(context);
  }

  /** `done` is called once, possibly synchronously. */
  run(keyspace: Keyspace, done: (result: ConvergenceResult) => void): void {
    if (this.#polls.size >= MAX_PENDING) return done({ unavailable: 'too many convergence checks are running' });
    const { peers, here, codec, send } = this.#context;
    const comparison = new SlotComparison(keyspace);
    comparison.add(here, held(keyspace));
    this.#polls.begin({
      ...POLL_POLICY,
      members: peers.filter(peer => peer !== here),
      send: (peer, id) =>
        send(peer, codec.encode(ConvergenceRequest, { id, epoch: this.#context.epoch, db: keyspace.db })),
      onResponse: (reply, from) => comparison.add(from, reply),
      done: unavailable => done(unavailable === undefined ? { differing: comparison.differing } : { unavailable }),
    });
  }

  onRequest(from: Peer, { id, epoch, db }: ConvergenceRequest): void {
    const keyspace = this.#context.keyspaces.get(db);
    if (keyspace === undefined || !isOfThisEpoch(this.#context, from, epoch)) return;
    this.#context.send(from, this.#context.codec.encode(ConvergenceReply, { id, ...held(keyspace) }));
  }

  onReply(from: Peer, reply: ConvergenceReply): void {
    this.#polls.receive(from, reply.id, reply);
  }

  /** Aborts all checks: the responses so far say nothing about the new owners. */
  ringChanged(): void {
    this.#polls.abort('the ring has changed');
  }

  onLinkDown(peer: Peer): void {
    this.#polls.abort(`${peer.name} cannot be reached`, (_, silent) => silent.has(peer));
  }

  tick(): void {
    this.#polls.tick();
  }
}

/** Tracks for each slot whether the replicas that have responded agree. */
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

  add(peer: Peer, { words, rebuilding }: Reply): void {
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

function held({ store, rebuild }: Keyspace): Reply {
  const words = new Uint32Array(2 * SLOT_COUNT);
  const rebuilding = new Uint8Array(SLOT_COUNT);
  for (let slot = 0; slot < SLOT_COUNT; slot++) {
    if (store.accounts.recordsIn(slot) > 0) words.set(store.digests.bySlot.of(slot), 2 * slot);
    if (rebuild.isPending(slot)) rebuilding[slot] = 1;
  }
  return { words, rebuilding };
}
