import type { Peer } from '../../cluster/peers/peer.ts';
import { NO_RECORD } from '../../storage/record-store.ts';
import type { StoredRecord } from '../../storage/records/record.ts';
import { isVersion, stampOf, storedVersionOf } from '../../storage/records/versions.ts';
import type { Hints } from '../hinted-handoff/hints.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ReplicationContext } from '../keyspace/replication-context.ts';

/** Values that are sent together are copied. Beyond this length that costs more than anti-entropy. */
const MAX_PAIR_BYTES = 1 << 20;

/**
 * Carries a write that waits for no other region to each of them once. The coordinator sends it to one writer there,
 * the *relay*, which merges it and passes it on to the other writers of its region.
 *
 * Like replication at W = 1, this is not acknowledged. A writer that cannot be reached gets a hint, and anti-entropy
 * repairs what is lost with a link or a relay.
 */
export class Relay {
  readonly #context: ReplicationContext;
  readonly #hints: Hints;

  constructor(context: ReplicationContext, hints: Hints) {
    this.#context = context;
    this.#hints = hints;
  }

  /** Sends a version whose timestamp is final to the other regions. */
  send(keyspace: Keyspace, slot: number, key: Uint8Array, record: StoredRecord): void {
    const { messages, epoch, sendBatched } = this.#context;
    const message = messages.encodeRelay(epoch, keyspace.db, key, record);
    for (const writers of keyspace.placement.remoteRegionsOf(slot)) {
      const relay = writers.find(({ reachable }) => reachable);
      if (relay === undefined || !sendBatched(relay, message)) this.#addHints(writers, keyspace, slot, key);
    }
  }

  /**
   * Passes on a write that this node has merged as the relay. It sends the stored version: the received one may be
   * older than a tombstone, and a delivery barrier covers the coordinator's link to this node, but not a second hop.
   *
   * Only the received version continues its writer's entry in the slot vector. So if the two differ, it precedes the
   * stored one in the same message, which a replica merges in one step.
   */
  passOn(keyspace: Keyspace, slot: number, key: Uint8Array, received: StoredRecord): void {
    const { store, placement, db } = keyspace;
    const ref = store.find(slot, store.hashOf(key), key);
    if (ref === NO_RECORD) return;
    const { messages, epoch, sendBatched, sendTogether } = this.#context;
    const send = (record: StoredRecord): void => {
      const message = messages.encodeReplicate(0, epoch, db, key, record);
      for (const peer of placement.writersOf(slot)) {
        if (peer.isSelf || peer.isRemote) continue;
        if (!sendBatched(peer, message) || !peer.reachable) this.#addHints([peer], keyspace, slot, key);
      }
    };
    const { previous } = received;
    const stored = store.records.read(ref);
    const bytes = (received.value?.length ?? 0) + (stored.value?.length ?? 0);
    if (isVersion(received, storedVersionOf(store, ref))) send({ ...stored, previous });
    else if (previous === undefined || bytes > MAX_PAIR_BYTES) send(stored);
    else sendTogether(() => [received, stored].forEach(send));
  }

  /**
   * Passes on a write that this node could not store, for example on a full disk. It must be newer than the stored
   * version, and that must not be a deletion, which the other replicas may be collecting.
   */
  passOnRejected(keyspace: Keyspace, slot: number, key: Uint8Array, record: StoredRecord): void {
    const { store, placement, db } = keyspace;
    const { messages, epoch, clock, sendBatched } = this.#context;
    const ref = store.find(slot, store.hashOf(key), key);
    const isNewer = stampOf(record) > keyspace.maxStamp(slot, key);
    if (!isNewer || (ref !== NO_RECORD && !store.records.isLive(ref, clock.wallMs()))) return;
    const message = messages.encodeReplicate(0, epoch, db, key, record);
    for (const peer of placement.writersOf(slot)) if (!peer.isSelf && !peer.isRemote) sendBatched(peer, message);
  }

  #addHints(peers: readonly Peer[], keyspace: Keyspace, slot: number, key: Uint8Array): void {
    const hash = keyspace.store.hashOf(key);
    for (const peer of peers) this.#hints.store(peer, keyspace, slot, hash);
  }
}
