import { NO_STAMP } from '../../cluster/clocks/hybrid-clock.ts';
import type { Peer } from '../../cluster/peers/peer.ts';
import type { Encoded } from '../../engine-host/wire/message-type.ts';
import type { Log, LogFields } from '../../lib/ports/log.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import { announceLargeValue } from '../keyspace/large-values.ts';
import { isOfThisEpoch, type ReplicationContext } from '../keyspace/replication-context.ts';
import { respondToPage, sizeOf } from '../keyspace/slot-pages.ts';
import { childOf, digestOf } from '../wire/merkle-tree.ts';
import {
  type ComparedBlock,
  type SyncCompare,
  SyncDiffering,
  type SyncOpen,
  type SyncPage,
  SyncPageReply,
  SyncRoot,
} from '../wire/sync-messages.ts';

/** The slots of one keyspace that this node and a peer compare. */
export interface SyncPair {
  readonly keyspace: Keyspace;
  readonly peer: Peer;
  /**
   * Ascending. Both nodes compute the same list from the ring and `replicas`; in an offer it is the list of offered
   * slots.
   */
  readonly slots: Uint16Array;
  readonly isOffer?: boolean;
}

/**
 * Serves the anti-entropy rounds that peers drive. It is stateless, except for the slots that a peer offers, so any
 * message may be lost, delayed or duplicated.
 */
export class SyncResponder {
  readonly #context: ReplicationContext;
  readonly #pairOf: (peer: Peer, db: number) => SyncPair | undefined;
  readonly #log: Log;
  /** The keyspaces for which a configuration mismatch has been logged. */
  readonly #warned = new Set<number>();
  /** By keyspace and peer: the last round in which the peer offered slots. */
  readonly #offers = new Map<number, Map<Peer, { readonly round: number; readonly pair: SyncPair }>>();

  constructor(context: ReplicationContext, pairOf: (peer: Peer, db: number) => SyncPair | undefined, log: Log) {
    this.#log = log;
    this.#context = context;
    this.#pairOf = pairOf;
  }

  /** Responds whether the root digests are equal. */
  onOpen(from: Peer, { round, epoch, db, root, owners, offered }: SyncOpen): void {
    if (!isOfThisEpoch(this.#context, from, epoch)) return;
    if (!this.#context.keyspaces.has(db)) return this.#respondWithoutKeyspace(from, round, db, offered !== undefined);
    if (offered !== undefined) this.#recordOffer(from, round, db, offered);
    const pair = this.#pairFor(from, db, round);
    if (pair === undefined) return;
    const { keyspace, slots } = pair;
    if (offered === undefined && !this.#hasSamePlacement(from, keyspace, owners)) return;
    const [low, high] = keyspace.store.digests.bySlot.over(slots, 0, slots.length);
    const equal = low === root[0] && high === root[1];
    const rebuilding = keyspace.rebuild.slotsLeft > 0;
    const transferring = keyspace.pendingSlots.slotsLeft > 0;
    const marks = keyspace.vectors.marks.reportTo(from);
    // A quarantined counter may have increments that no store has, so the peer must not fold their totals yet.
    const report = this.#context.quarantine.size === 0 ? marks : { ...marks, floor: NO_STAMP };
    this.#respond(from, pair, () =>
      this.#context.codec.encode(SyncRoot, { round, db, rebuilding, transferring, equal, report }),
    );
  }

  /**
   * Responds like a node that has lost the keyspace's data, so that a keyspace can be added by a rolling restart. A
   * node whose disk still has records of the keyspace does not respond.
   */
  #respondWithoutKeyspace(from: Peer, round: number, db: number, isOffer: boolean): void {
    const event =
      'a keyspace of another node is missing here, so its keys have fewer replicas: give all nodes the same keyspaces';
    this.#warnOnce(db, event, { node: from.name, db });
    if (isOffer || this.#context.unconfiguredKeyspaces.has(db)) return;
    const root = { round, db, rebuilding: true, transferring: false, equal: true, report: undefined };
    this.#context.send(from, this.#context.codec.encode(SyncRoot, root));
  }

  /**
   * Blocks are positions in the list of shared slots, so digests are comparable only if both nodes have the same list.
   */
  #hasSamePlacement({ name }: Peer, keyspace: Keyspace, owners: number): boolean {
    const { maxOwners } = keyspace.placement;
    if (owners === maxOwners) return true;
    const fields = { node: name, keyspace: keyspace.policy.name, replicas: maxOwners, there: owners };
    const event =
      'a node has a different replica count: anti-entropy skips the keyspace until both nodes have the same setting';
    this.#warnOnce(keyspace.db, event, fields);
    return false;
  }

  #warnOnce(db: number, event: string, fields: LogFields): void {
    if (!this.#warned.has(db)) this.#log.warn(event, fields);
    this.#warned.add(db);
  }

  /** Responds with the children of each block that differ. */
  onCompare(from: Peer, { round, epoch, db, sequence, blocks }: SyncCompare): void {
    const pair = this.#pairFor(from, db, round);
    if (pair === undefined || !isOfThisEpoch(this.#context, from, epoch)) return;
    const children = blocks.map(compared => differingChildren(pair, compared));
    this.#respond(from, pair, () => this.#context.codec.encode(SyncDiffering, { round, db, sequence, children }));
  }

  /** Responds with the records that the peer lacks and the hashes that this node lacks. */
  onPage(from: Peer, page: SyncPage): void {
    const keyspace = this.#context.keyspaces.get(page.db);
    if (keyspace === undefined || !isOfThisEpoch(this.#context, from, page.epoch)) return;
    const isWrittenHere = keyspace.placement.isWrittenHere(page.slot);
    if (page.isOffer && !isWrittenHere) return;
    const response = respondToPage(keyspace.store, page);
    // While this node's disk rejects writes, the same records would be sent in every round.
    const wantsRecords = page.isOffer || (isWrittenHere && keyspace.durability.refusal === undefined);
    const reply = wantsRecords ? response : { ...response, wanted: [] };
    const valueBytes = reply.records.reduce((sum, { record }) => sum + (record.value?.length ?? 0), 0);
    announceLargeValue(this.#context, from, 'page', page.round, valueBytes);
    for (const record of reply.records) this.#context.counters.syncBytes += sizeOf(record);
    this.#respond(from, { keyspace, isOffer: page.isOffer }, () => this.#context.codec.encode(SyncPageReply, reply));
  }

  /**
   * A response waits until the peer knows the flush that it reflects. Otherwise a node that restarted empty could
   * consider its slots complete while it has records from before the flush. Later flushes do not delay it, because a
   * full cache may flush all the time.
   *
   * The sender of an offer drops the records that this response confirms, so they must be durable here first.
   */
  #respond(to: Peer, { keyspace, isOffer }: Pick<SyncPair, 'keyspace' | 'isOffer'>, encode: () => Encoded): void {
    const send = (): void => void this.#context.send(to, encode());
    const sendDurable = isOffer === true ? (): void => keyspace.durability.whenDurable(send) : send;
    keyspace.lastFlush.whenKnownTo(to, sendDurable);
  }

  /** Discards all offers, whose slots may have other owners now. */
  ringChanged(): void {
    this.#offers.clear();
  }

  /** Remembers which slots a former owner offers, if this node owns them all. */
  #recordOffer(peer: Peer, round: number, db: number, slots: Uint16Array): void {
    const keyspace = this.#context.keyspaces.get(db);
    if (keyspace === undefined || !slots.every(slot => keyspace.placement.ownsSlot(slot))) return;
    const offers = this.#offers.get(db) ?? new Map();
    this.#offers.set(db, offers.set(peer, { round, pair: { keyspace, peer, slots, isOffer: true } }));
  }

  #pairFor(peer: Peer, db: number, round: number): SyncPair | undefined {
    const offer = this.#offers.get(db)?.get(peer);
    return offer?.round === round ? offer.pair : this.#pairOf(peer, db);
  }
}

function differingChildren({ keyspace, slots }: SyncPair, { block, digests }: ComparedBlock): number {
  let differing = 0;
  for (const [i, [low, high]] of digests.entries()) {
    const [lowHere, highHere] = digestOf(keyspace.store, slots, childOf(block, i));
    if (low !== lowHere || high !== highHere) differing |= 1 << i;
  }
  return differing;
}
